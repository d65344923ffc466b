/** One message about outdated keys, in the form that each receiver needs. Many clients may get the same one. */
import { encodeReply } from '../../resp/encode.ts';
import { EncodedReply, PushReply } from '../../resp/reply.ts';
import type { TrackingClient } from './client-tracking.ts';

const CHANNEL = '__redis__:invalidate';

export class Invalidation {
  /** Null: all keys. */
  readonly keys: readonly string[] | null;
  #push: EncodedReply | null = null;
  #message: EncodedReply | null = null;

  constructor(keys: readonly string[] | null) {
    this.keys = keys;
  }

  /** For clients of RESP3. */
  get push(): EncodedReply {
    return (this.#push ??= encoded(['invalidate', this.keys], 3));
  }

  /** For subscribers in RESP2. */
  get message(): EncodedReply {
    return (this.#message ??= encoded(['message', CHANNEL, this.keys], 2));
  }
}

function encoded(items: PushReply['items'], protocol: 2 | 3): EncodedReply {
  return new EncodedReply(encodeReply(new PushReply(items), protocol));
}

export const ALL_OUTDATED = new Invalidation(null);

/** Gives the message to the target of a redirection, if that can receive one. */
export function deliver(target: TrackingClient, message: Invalidation): void {
  if (target.protocol === 3) target.push(message.push);
  else if (target.subscriptions !== null) target.push(message.message);
}
