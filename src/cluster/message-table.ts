/**
 * The table of the messages between nodes, apart from those of the link itself (transport/frames.ts). Each message is
 * defined next to the code that uses it.
 *
 * Two releases run side by side during an upgrade, so a message never changes its kind or its layout. A new layout is a
 * new message, whose kind is above all that were ever used.
 */
import { assert } from '../base/assert.ts';
import type { Schema } from '../base/schema.ts';
import type { Channel } from '../transport/channel.ts';
import type { KnownVersions } from './versions.ts';

export interface MessageSpec<T> {
  readonly name: string;
  /** The first byte of the message. */
  readonly kind: number;
  /**
   * The cluster version from which it may be sent. An advisory message needs none, because the cluster is correct
   * if a receiver ignores it, as every release does with unknown kinds.
   */
  readonly since: number | 'advisory';
  /** Maps the key that the sender gives to an ordered stream (message-streams.ts). Absent: it belongs to no stream. */
  readonly stream?: (key: number) => number;
  /** True if a congested link drops it. Its sender repeats it, or can do without it. */
  readonly mayBeLost?: boolean;
  readonly schema: Schema<T>;
}

const table = new Map<number, MessageSpec<unknown>>();

/** By kind. */
export const MESSAGES: ReadonlyMap<number, MessageSpec<unknown>> = table;

/** Adds a message to the table. Call it at the top level of a module. */
export function defineMessage<T>(spec: MessageSpec<T>): MessageSpec<T> {
  assert(!table.has(spec.kind), `two messages have the kind ${spec.kind}`);
  table.set(spec.kind, spec);
  return spec;
}

/** By kind of message, the version that brings it; 0 for the kinds of the link itself, and for advisory ones. */
export function versionsByKind(known: KnownVersions): Uint16Array {
  const byKind = new Uint16Array(256);
  for (const { kind, since } of table.values()) {
    if (since !== 'advisory') byKind[kind] = Math.max(since, known[0].number);
  }
  return byKind;
}

/** Sends a message at once over a connection that is not a link: before its greeting, for a join, or for a snapshot. */
export function sendOver<T>(
  channel: Pick<Channel, 'begin' | 'end' | 'flush'>,
  { kind, schema }: MessageSpec<T>,
  message: NoInfer<T>,
): void {
  schema.write(channel.begin(kind), message);
  channel.end();
  channel.flush();
}
