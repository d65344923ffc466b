/** Words of logged commands, and fragments of human-readable messages. */
const SHOWN_MAX = 200;
/** Longer than any option and any number. */
const WORD_BYTES_MAX = 32;

/** An argument in upper case, for comparisons with options. */
export function wordOf(argument: Buffer | undefined): string {
  return argument?.toString('latin1', 0, WORD_BYTES_MAX).toUpperCase() ?? '';
}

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
