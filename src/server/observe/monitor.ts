/**
 * MONITOR: each command of this node's clients, as one line to each monitoring client. Secrets are redacted. Redis
 * shows arguments of any length. Here a line that would block the node for too long is cut, and ends with a note about
 * the omitted part, as in SLOWLOG.
 */
import { Status } from '../../resp/reply.ts';
import type { CommandEntry } from '../command-entry.ts';
import { MONITOR_LINE_BYTES_MAX } from '../limits.ts';
import type { Session } from '../session/session.ts';
import { escaped } from './escapes.ts';

export class Monitors {
  readonly #sessions = new Set<Session>();
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get count(): number {
    return this.#sessions.size;
  }

  add(session: Session): void {
    this.#sessions.add(session);
    this.#onChange();
  }

  remove(session: Session): void {
    this.#sessions.delete(session);
    this.#onChange();
  }

  feed(session: Session, entry: CommandEntry, argv: readonly Buffer[], at: { wallMs: number; database: number }): void {
    const source = `${at.database} ${session.connection.remoteAddress}`;
    this.show(monitorLine({ source, wallMs: at.wallMs }, entry, argv));
  }

  /** `line` as `monitorLine` makes it. */
  show(line: string): void {
    const message = new Status(line);
    for (const monitor of this.#sessions) monitor.push(message);
  }
}

/**
 * `1339518083.107412 [0 127.0.0.1:60866] "keys" "*"` (replication.c replicationFeedMonitors). `source`: the database,
 * and the address of the client, or `lua`.
 */
export function monitorLine(
  { source, wallMs }: { readonly source: string; readonly wallMs: number },
  entry: CommandEntry | undefined,
  argv: readonly Buffer[],
): string {
  // Further arguments do not fit into the line.
  const secrets = entry?.session?.secretsOf?.(argv.slice(0, MONITOR_LINE_BYTES_MAX / 2)) ?? [];
  const seconds = Math.floor(wallMs / 1000);
  const micros = Math.floor((wallMs - seconds * 1000) * 1000);
  let line = `${seconds}.${String(micros).padStart(6, '0')} [${source}]`;
  let headroom = MONITOR_LINE_BYTES_MAX;
  for (const [i, argument] of argv.entries()) {
    if (headroom <= 0) {
      line += ` "... (${argv.length - i} more arguments)"`;
      break;
    }
    line += secrets.includes(i) ? ' "(redacted)"' : ` ${quoted(argument, headroom)}`;
    // The blank and the quotes count, so that a million empty arguments also reach the limit.
    headroom -= argument.length + 3;
  }
  return line;
}

function quoted(bytes: Buffer, bytesMax: number): string {
  const text = escaped(bytes.toString('latin1', 0, bytesMax));
  return bytes.length > bytesMax ? `"${text}... (${bytes.length - bytesMax} more bytes)"` : `"${text}"`;
}
