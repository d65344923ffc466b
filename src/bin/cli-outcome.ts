/** How a command of kahuna-cli ends, and where its output goes. */

/** The numbers are exit codes of the program. */
export const OUTCOME = {
  done: 0,
  error: 1,
  disconnected: 2,
  loginRefused: 3,
  declined: 4,
  usage: 64,
  // Only `locks run` has these. The last two are those of a shell.
  lockLost: 75,
  commandNotStarted: 126,
  commandNotFound: 127,
} as const;

export const OUTCOME_UNKNOWN = 'the command may have been carried out';

export interface Output {
  /** One character per byte, with line ends. */
  print(bytes: string): void;
  /** A line about the program itself. */
  warn(text: string): void;
  /** Calls `quit` for the key q, until the returned function is called. */
  onQuitKey?(quit: () => void): () => void;
}

/** Ends a sub-command with a message and an exit code other than that of an error. */
export class Failure extends Error {
  readonly outcome: number;

  constructor(outcome: keyof typeof OUTCOME, message: string) {
    super(message);
    this.outcome = OUTCOME[outcome];
  }
}
