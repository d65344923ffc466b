/** Where backups are kept: one folder for each, with files that are written once. */
export interface BackupTarget {
  /** For messages; contains no secret. */
  readonly name: string;
  folders(): Promise<readonly string[]>;
  /** Empty if the folder is absent. */
  files(folder: string): Promise<readonly string[]>;
  /** Null if the file is absent. Rejects if it has more than `bytesMax`. */
  read(folder: string, file: string, bytesMax: number): Promise<Buffer | null>;
  /** The file is durable when this resolves, and never partially visible. */
  write(folder: string, file: string, bytes: Buffer): Promise<void>;
  /** A folder disappears with its last file, but some stores keep listing it. */
  remove(folder: string, file: string): Promise<void>;
}

export async function hasFiles(target: BackupTarget, folder: string): Promise<boolean> {
  return (await target.files(folder)).length > 0;
}

export async function removeFiles(target: BackupTarget, folder: string): Promise<void> {
  for (const file of await target.files(folder)) await target.remove(folder, file);
}

/** The files were read, and are wrong. Other errors say nothing about the backup. */
export class BackupDamaged extends Error {
  constructor(id: string, what: string) {
    super(`backup ${id} is damaged: ${what}`);
  }
}

export class FileTooLong extends BackupDamaged {
  constructor(folder: string, file: string, bytesMax: number) {
    super(folder, `${file} has more than ${bytesMax} bytes`);
  }
}
