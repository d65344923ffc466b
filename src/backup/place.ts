/** Where backups are kept: one folder for each, with files that are written once. */
export interface Place {
  /** For messages; holds no secret. */
  readonly name: string;
  folders(): Promise<readonly string[]>;
  /** Empty if the folder is absent. */
  files(folder: string): Promise<readonly string[]>;
  /** Null if the file is absent. Rejects if it has more than `bytesMax`. */
  read(folder: string, file: string, bytesMax: number): Promise<Buffer | null>;
  /** The file is durable when this resolves, and never visible in part. */
  write(folder: string, file: string, bytes: Buffer): Promise<void>;
  /** A folder goes with its last file. */
  remove(folder: string, file: string): Promise<void>;
}

export class FileTooLong extends Error {
  constructor(folder: string, file: string, bytesMax: number) {
    super(`backup ${folder} is damaged: ${file} has more than ${bytesMax} bytes`);
  }
}
