/**
 * The connection that has acquired a lock, as requests carry it and locks store it: its address, a space and its name.
 * The empty text stands for an unknown client.
 */

/** Of the address and of the name. The length of the whole text is stored in one byte. */
const PART_BYTES_MAX = 64;

/** Takes the place of the empty text where a record must have a client. */
export const UNKNOWN_CLIENT = '?';

/** A client's name has no spaces. */
export function clientText(address: string, name: string): string {
  return `${address.slice(0, PART_BYTES_MAX).replace(/[^ -~]/g, '?')} ${name.slice(0, PART_BYTES_MAX)}`;
}

export function partsOfClient(client: string): { readonly address: string | null; readonly name: string | null } {
  const at = client.lastIndexOf(' ');
  return at === -1
    ? { address: null, name: null }
    : { address: client.slice(0, at), name: client.slice(at + 1) || null };
}

/** With the byte for its length. An unknown client is not stored. */
export function storedClientBytes(client: string): number {
  return client === '' ? 0 : 1 + client.length;
}
