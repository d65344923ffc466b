/** Tells the user what a command waits for, if it has printed nothing for a while. */
import type { Output } from './cli-outcome.ts';

const TERMINAL_SILENCE_MS = 1_500;
/** Longer, so that the logs of scripts mention only real delays. */
const LOG_SILENCE_MS = 5_000;

export class WaitNotice implements Output {
  readonly #output: Output;
  #timer: NodeJS.Timeout | undefined;

  constructor(output: Output) {
    this.#output = output;
  }

  print(bytes: string): void {
    this.cancel();
    this.#output.print(bytes);
  }

  warn(text: string): void {
    this.cancel();
    this.#output.warn(text);
  }

  /** Replaces the earlier notice. It is printed once, unless other output or `cancel` comes first. */
  expect(notice: string): void {
    this.cancel();
    this.#timer = setTimeout(() => this.warn(notice), process.stderr.isTTY ? TERMINAL_SILENCE_MS : LOG_SILENCE_MS);
  }

  cancel(): void {
    clearTimeout(this.#timer);
  }
}
