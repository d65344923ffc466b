/**
 * Finds peers that have vanished while bytes were on their way to them.
 *
 * TCP sends no keepalive probes while it retransmits, and Linux retransmits for about 15 minutes. Node.js cannot set
 * TCP_USER_TIMEOUT, so this reads the kernel's table of sockets instead. On other systems it finds nothing.
 */
import { createReadStream, fstatSync } from 'node:fs';
import { createInterface } from 'node:readline';

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6'];
const CHECK_EVERY_MS = 5_000;
/** The pause between attempts begins at 200 ms or more and doubles, so these take at least 12 seconds. */
const ATTEMPTS_MAX = 6;
/** The timer of a socket whose bytes cannot be sent: the peer's window is closed, or there is no route. */
const PROBE_TIMER = 4;
/** The columns from `tr` to `inode`. */
const ROW = / ([0-9A-F]{2}):[0-9A-F]{8} ([0-9A-F]{8}) +\d+ +(\d+) (\d+) /;

/** The inode of the socket in this row of a table, if its peer has left too many attempts unanswered. */
export function unansweredInodeIn(row: string): number | null {
  const match = ROW.exec(row);
  if (match === null) return null;
  const [, timer, retransmissions = '', probes, inode] = match;
  const attempts = Number(timer) === PROBE_TIMER ? Number(probes) : Number.parseInt(retransmissions, 16);
  return attempts >= ATTEMPTS_MAX ? Number(inode) : null;
}

export class UnansweredSockets {
  /** By inode. */
  readonly #watched = new Map<number, () => void>();
  #isChecking = false;

  /** Returns the function that ends the watch. */
  watch(descriptor: number, onUnanswered: () => void): () => void {
    const { ino } = fstatSync(descriptor);
    this.#watched.set(ino, onUnanswered);
    if (!this.#isChecking) this.#checkLater();
    return () => this.#watched.delete(ino);
  }

  #checkLater(): void {
    this.#isChecking = this.#watched.size > 0;
    if (this.#isChecking) setTimeout(() => void this.#check(), CHECK_EVERY_MS).unref();
  }

  async #check(): Promise<void> {
    for (const table of TABLES) {
      try {
        for await (const row of createInterface({ input: createReadStream(table, 'latin1') })) {
          const inode = unansweredInodeIn(row);
          if (inode !== null) this.#watched.get(inode)?.();
        }
      } catch (error) {
        // The system has no such table, or no descriptor is free just now. TCP's own timeout still applies.
        if (!(error instanceof Error && 'syscall' in error)) throw error;
      }
    }
    this.#checkLater();
  }
}
