/** Shows the missing arguments of a command in dim letters after the cursor. */
import { clearLine, type Interface, moveCursor } from 'node:readline';
import type { Readable, Writable } from 'node:stream';

const DEFAULT_COLUMNS = 80;

export interface Hints {
  isWanted(): boolean;
  /** Never rejects; empty for no hint. */
  of(line: string): Promise<string>;
}

export function showHints(
  lines: Interface,
  { input, screen }: { readonly input: Readable; readonly screen: Writable & { readonly columns?: number } },
  hints: Hints,
): void {
  if (process.env['TERM'] === 'dumb') return;
  let isShown = false;
  let due: NodeJS.Immediate | undefined;
  const isAtEndOf = (line: string): boolean => hints.isWanted() && lines.line === line && lines.cursor === line.length;
  const draw = async (): Promise<void> => {
    const { line } = lines;
    if (line.trim() === '' || !isAtEndOf(line)) return;
    const hint = (await hints.of(line)).replace(/[^ -~]/g, '');
    // The user may have typed on while the server was asked.
    if (hint === '' || !isAtEndOf(line)) return;
    // readline knows nothing of the hint, so the hint must not wrap.
    const headroom = (screen.columns ?? DEFAULT_COLUMNS) - lines.getCursorPos().cols - 1;
    const text = `${line.endsWith(' ') ? '' : ' '}${hint}`.slice(0, Math.max(0, headroom));
    screen.write(`\x1b[2m${text}\x1b[22m`);
    moveCursor(screen, -text.length, 0);
    isShown = true;
  };
  // Runs before readline moves the cursor away from the hint.
  input.prependListener('keypress', () => {
    if (isShown) clearLine(screen, 1);
    isShown = false;
    clearImmediate(due);
    due = setImmediate(() => void draw());
  });
}
