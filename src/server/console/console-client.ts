/**
 * The console reads data through an ordinary session over an in-memory connection, for one HTTP request. So passwords,
 * rights, ACL LOG, MONITOR and limits apply as they do to any client.
 */
import type { Connection } from '../../base/platform.ts';
import type { PostponedSplit } from '../../cluster/rebalancing-api.ts';
import { hasPlainPort } from '../../config/tls-settings.ts';
import { ReplyDecoder } from '../../resp/decode.ts';
import { encodeReply } from '../../resp/encode.ts';
import { genericError, noPermission } from '../../resp/errors.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import { missingRight } from '../access/refusals.ts';
import { visibleSplits } from '../health/postponed-splits.ts';
import type { ServerComponents } from '../server-components.ts';
import type { Session } from '../session/session.ts';

/** Limit on the total size of the replies for one request. Only names and elements of enormous length reach it. */
const REPLY_BYTES_MAX = 16 * 1024 * 1024;
const TOO_LARGE = genericError(
  'the names or elements are too long for the console; use a narrower pattern, or another client',
);
const CLOSED = genericError('the node has closed the session');

export interface Visitor {
  readonly peer: Pick<Connection, 'remoteAddress' | 'localAddress'>;
  /** Aborted when the request is over. The session ends with it. */
  readonly signal: AbortSignal;
}

/** A command and its arguments; each character is one byte. */
export type Words = readonly string[];

export class ConsoleClient {
  readonly #server: ServerComponents;
  readonly #session: Session;
  readonly #decoder = new ReplyDecoder();
  readonly #waiting: ((reply: Reply) => void)[] = [];
  #replyBytes = 0;
  /** The reply to all calls after the end of the session. */
  #end: ErrorReply | null = null;

  constructor(server: ServerComponents, { peer, signal }: Visitor) {
    this.#server = server;
    const close = (): void => this.#close(CLOSED);
    const ignore = (): void => undefined;
    this.#session = server.clients.open({
      remoteAddress: peer.remoteAddress,
      localAddress: peer.localAddress,
      // Determines which addresses of nodes the console shows: those for plain or for TLS clients.
      ...(hasPlainPort(server.settings.values) ? {} : { tls: { commonName: null } }),
      bufferedBytes: 0,
      write: (chunk) => this.#receive(chunk),
      writeBorrowed: (chunk) => this.#receive(Buffer.from(chunk)),
      end: close,
      destroy: close,
      attach: ignore,
      cork: ignore,
      uncork: ignore,
      pause: ignore,
      resume: ignore,
      probeWhenIdle: ignore,
    });
    signal.addEventListener('abort', close);
  }

  /** False for a user with `nopass`, for whom any password is accepted. */
  get hasPassword(): boolean {
    return !this.#session.user.rules.isOpen;
  }

  /** The error that the user's rights would cause; null if they allow the command. */
  refusalOf(words: Words): ErrorReply | null {
    const { user } = this.#session;
    if (user.rights === null) return null;
    const argv = words.map((word) => Buffer.from(word, 'latin1'));
    const entry = this.#server.table.resolve(argv);
    if (entry === undefined) return null;
    const denial = user.rights.denial(entry, argv);
    return denial === null ? null : noPermission(missingRight(denial, { user, entry, argv }));
  }

  /** The splits without the key names that the user may not see. */
  visibleSplits(splits: readonly PostponedSplit[]): readonly PostponedSplit[] {
    return visibleSplits(splits, this.#session.user.rights, this.#server.table);
  }

  /** Never rejects. A command that the session would refuse is not sent: a page that refreshes would fill ACL LOG. */
  call(words: Words): Promise<Reply> {
    const error = this.#end ?? this.refusalOf(words);
    if (error !== null) return Promise.resolve(error);
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#session.onData(encodeReply(words, 2));
    });
  }

  #receive(chunk: Uint8Array): void {
    this.#replyBytes += chunk.length;
    if (this.#replyBytes > REPLY_BYTES_MAX) this.#close(TOO_LARGE);
    else for (const reply of this.#decoder.push(chunk)) this.#waiting.shift()?.(reply);
  }

  #close(reason: ErrorReply): void {
    if (this.#end !== null) return;
    this.#end = reason;
    for (const resolve of this.#waiting.splice(0)) resolve(reason);
    // As with a socket, the session learns of the end after its own call has returned.
    this.#server.platform.timers.endOfTick(() => this.#session.onClose());
  }
}
