/** Escapes bytes as Redis does for MONITOR and in redis-cli (sds.c sdscatrepr). */

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/** `bytes` has one character per byte. The result is printable ASCII, and may stand between double quotes. */
export function escaped(bytes: string): string {
  let text = '';
  for (const character of bytes) {
    const code = character.charCodeAt(0);
    const isPrintable = code >= 0x20 && code <= 0x7e;
    text += ESCAPES[character] ?? (isPrintable ? character : `\\x${code.toString(16).padStart(2, '0')}`);
  }
  return text;
}
