/** Fragments of human-readable messages. */
const SHOWN_MAX = 200;

/** Untrusted text, truncated, and without anything that a terminal would interpret. */
export function printable(text: Buffer | string): string {
  const characters = typeof text === 'string' ? text : text.toString('latin1', 0, SHOWN_MAX + 1);
  const shown = characters
    .slice(0, SHOWN_MAX)
    .replace(/[^ -~]/g, (each) => `\\x${each.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return characters.length > SHOWN_MAX ? `${shown}…` : shown;
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;
}
