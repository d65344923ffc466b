/** The server's interface to stored backups. backup/thread-runner.ts implements it. */

/** `location` is a directory or a bucket from the setting `backup-place`, never a client's text. */
export type BackupTask = { readonly location: string } & (
  | { readonly action: 'create'; readonly isIncremental: boolean; readonly bytesPerSecond: number }
  | { readonly action: 'list' }
  | { readonly action: 'verify'; readonly id: string | undefined }
  | { readonly action: 'delete'; readonly id: string }
);

/** A reply as in RESP2, with bytes for strings. The receiver owns them. */
export type ClusterAnswer = number | Uint8Array | readonly ClusterAnswer[];

/** Takes a request of KAHUNA.BACKUP or KAHUNA.HOLD. Rejects with an Error that has the text of the reply. */
export type AskCluster = (argv: readonly string[]) => Promise<ClusterAnswer>;

export interface RunningTask {
  /** Resolves with the output of `kahuna-cli backup … --json`. Rejects with an Error for people, without secrets. */
  readonly result: Promise<unknown>;
  /** Aborts the task at any point, like a killed kahuna-cli. `result` settles soon after. */
  stop(): void;
}

export type BackupRunner = (task: BackupTask, ask: AskCluster) => RunningTask;
