/**
 * What `%FCALL` and `%FCALL_RO` have in place of their name:
 *
 *   case of the name | revision in decimal | space | rights
 *
 * The case has a tab for each lower-case letter of the name that the client wrote, and a line feed for each other byte.
 * It is absent if the name is in upper case.
 */
const SPACE = 0x20;
const LOWER = 0x09;
const OTHER = 0x0a;

export interface Sender {
  /** The revision of the libraries that the client's node knows. */
  readonly revision: number;
  /** The rights of the user, and the reader: see read-keys.ts. */
  readonly rights: Uint8Array;
}

/** `name`: FCALL or FCALL_RO, as the client wrote it. */
export function encodeSender(name: Uint8Array, { revision, rights }: Sender): Buffer {
  const head = Buffer.from(`${revision} `);
  if (!name.some(isLowerCase)) return Buffer.concat([head, rights]);
  const sender = Buffer.concat([name, head, rights]);
  for (let at = 0; at < name.length; at++) sender[at] = isLowerCase(name[at] ?? 0) ? LOWER : OTHER;
  return sender;
}

export function decodeSender(bytes: Buffer): Sender {
  const end = bytes.indexOf(SPACE);
  return { revision: Number(bytes.toString('latin1', 0, end)), rights: bytes.subarray(end + 1) };
}

/** The name as the client wrote it. `first`: the first word of a request, which is that name or a sender. */
export function writtenName(name: 'FCALL' | 'FCALL_RO', first: Buffer): Buffer {
  if (!first.includes(SPACE)) return first;
  const hasCase = first[0] === LOWER || first[0] === OTHER;
  return Buffer.from(
    name.replace(/./g, (letter, at: number) => (hasCase && first[at] === LOWER ? letter.toLowerCase() : letter)),
  );
}

function isLowerCase(byte: number): boolean {
  return byte >= 0x61 && byte <= 0x7a;
}
