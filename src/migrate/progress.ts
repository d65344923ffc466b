/** Reports progress: on a terminal in one line that is updated, otherwise in a new line every few seconds. */
import { counted } from './words.ts';

const TERMINAL_INTERVAL_MS = 200;
const LOG_INTERVAL_MS = 5000;
const CLEAR_LINE = '\r\x1b[K';

export class Progress {
  readonly #write: (text: string) => void;
  readonly #isTerminal: boolean;
  #shownAtMs = performance.now();

  constructor(write: (text: string) => void, isTerminal: boolean) {
    this.#write = write;
    this.#isTerminal = isTerminal;
  }

  /** Begins a step. The returned function takes the items done, and their share of the work (0 to 1). */
  step(title: string, noun: string): (count: number, share: number) => void {
    const startMs = performance.now();
    return (count, share) =>
      this.show(() => `${title}: ${describeWork(noun, { count, share, tookMs: performance.now() - startMs })}`);
  }

  /** Shows the line, unless another one was shown just now. */
  show(line: () => string): void {
    const nowMs = performance.now();
    if (nowMs - this.#shownAtMs < (this.#isTerminal ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS)) return;
    this.#shownAtMs = nowMs;
    this.#write(this.#isTerminal ? CLEAR_LINE + line() : `${line()}\n`);
  }

  /** A line that stays. */
  say(line: string): void {
    this.clear();
    this.#write(`${line}\n`);
  }

  clear(): void {
    if (this.#isTerminal) this.#write(CLEAR_LINE);
  }
}

export function describeWork(
  noun: string,
  { count, share, tookMs }: Readonly<Record<'count' | 'share' | 'tookMs', number>>,
): string {
  const rate = Math.round((1000 * count) / Math.max(1, tookMs));
  const done = `${counted(count, noun)}, ${rate.toLocaleString('en-US')} a second`;
  // Totals are estimates, and may be 0.
  if (!(share > 0 && share <= 1)) return done;
  const seconds = Math.ceil((tookMs / share - tookMs) / 1000);
  return `${done}, ${Math.floor(100 * share)}%, ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} left`;
}
