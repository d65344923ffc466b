/**
 * Where the log goes: standard output. If that is a file (`kahuna-server >> kahuna.log`, or a node of kahuna-cluster),
 * it can be opened again under its name after logrotate has renamed it. Only Linux exposes that name.
 */
import { closeSync, constants, existsSync, fstatSync, openSync, readlinkSync, statSync, writeSync } from 'node:fs';

const STANDARD_OUTPUT = 1;
const LINK = `/proc/self/fd/${STANDARD_OUTPUT}`;
/** Not blocking, because a pipe that nobody reads would stop the node. */
const FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK;

export class LogFile {
  /** Null if standard output is not a file with a known name. */
  readonly #path = existsSync(LINK) && isNamedFile(STANDARD_OUTPUT) ? readlinkSync(LINK) : null;
  #descriptor = STANDARD_OUTPUT;

  writeSome(bytes: Uint8Array): number {
    return writeSync(this.#descriptor, bytes);
  }

  /** Throws the system's error if the file cannot be opened; the present one then stays in use. */
  reopen(): void {
    if (this.#path === null) return;
    const present = fstatSync(this.#descriptor);
    const named = statSync(this.#path, { throwIfNoEntry: false });
    if (named?.ino === present.ino && named.dev === present.dev) return;
    const descriptor = openSync(this.#path, FLAGS, present.mode & 0o777);
    if (this.#descriptor !== STANDARD_OUTPUT) closeSync(this.#descriptor);
    this.#descriptor = descriptor;
  }
}

function isNamedFile(descriptor: number): boolean {
  const stats = fstatSync(descriptor);
  return stats.isFile() && stats.nlink > 0;
}
