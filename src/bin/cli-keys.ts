/** The keyboard while a sub-command fills the screen. At the prompt, readline has the keyboard instead. */

const CTRL_C = '\x03';
const CTRL_Z = '\x1a';

export const isQuitKey = (key: string | undefined): boolean => key === 'q' || key === 'Q';

/** Calls `quit` for the key q, until the returned function is called. */
export function onQuitKey(quit: () => void): () => void {
  const { stdin } = process;
  if (!stdin.isTTY) return () => undefined;
  // A terminal in raw mode sends no signals.
  const raise = (signal: NodeJS.Signals): void => {
    stdin.setRawMode(false);
    process.kill(process.pid, signal);
    stdin.setRawMode(true);
  };
  const read = (bytes: Buffer): void => {
    const key = bytes.toString('latin1', 0, 1);
    if (isQuitKey(key)) quit();
    else if (key === CTRL_C) raise('SIGINT');
    else if (key === CTRL_Z) raise('SIGTSTP');
  };
  stdin.setRawMode(true).on('data', read);
  return () => stdin.off('data', read).setRawMode(false).pause();
}
