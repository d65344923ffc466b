/** Connects the replicas of this node to its links. Hot path: every Raft message passes through here. */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { decodeMessage, encodeMessage } from '../../raft/codec.ts';
import { isDeferrable } from '../../raft/messages.ts';
import { MESSAGE_TYPES, type Message } from '../../raft/types.ts';
import type { Transport } from '../../transport/transport.ts';
import { entryStream } from '../message-streams.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

/** u32 group | message (raft/codec.ts). Only appends use the stream, so that the others overtake long entries. */
export const RAFT = defineMessage({
  name: 'raft',
  kind: 16,
  since: 3,
  stream: entryStream,
  mayBeLost: true,
  schema: s.rest,
});

export interface RaftMessagesHost {
  readonly messenger: Messenger;
  /** For sending, because the engine decides when Raft messages are flushed. */
  readonly transport: Pick<Transport, 'begin' | 'end' | 'isBusy'>;
  readonly engine: Pick<Engine, 'replicas' | 'step' | 'nodeFound' | 'nodeLost'>;
}

export class RaftMessages {
  readonly #transport: RaftMessagesHost['transport'];
  /**
   * The first candidate of a group that a split or a merge begins often sends its pre-vote request before the others
   * have opened their replicas. Requests wait for that election, so the last such pre-vote request is kept, and
   * answered as soon as the replica is open. To Raft this is a late message.
   */
  #earlyPreVote: { readonly group: GroupId; readonly message: Message } | null = null;

  constructor({ messenger, transport, engine }: RaftMessagesHost) {
    this.#transport = transport;
    messenger.onPayload(RAFT, (from, payload, isOwned) => {
      const group = new ByteReader(payload).u32();
      const message = decodeMessage(payload, isOwned, 4);
      if (message.from !== from) throw malformed(`node ${from} sent a message of node ${message.from}`);
      // A snapshot message would make the core install data that is not here. Snapshots come with their data, over a
      // separate connection.
      if (message.type === MESSAGE_TYPES.snapshot) throw malformed(`node ${from} sent a snapshot without its data`);
      if (message.type === MESSAGE_TYPES.preVote && !engine.replicas.has(group))
        this.#earlyPreVote = { group, message };
      engine.step(group, message);
    });
    messenger.onLinkUp((node) => engine.nodeFound(node));
    messenger.onLinkDown((node) => engine.nodeLost(node));
  }

  opened(replica: Replica): void {
    if (this.#earlyPreVote?.group !== replica.group) return;
    replica.step(this.#earlyPreVote.message);
    this.#earlyPreVote = null;
  }

  send(group: GroupId, message: Message): void {
    const transport = this.#transport;
    const stream = message.type === MESSAGE_TYPES.append ? entryStream(group) : 0;
    // The heartbeat would ask for entries again that are still being sent.
    if (stream !== 0 && message.entries.length === 0 && transport.isBusy(message.to, stream)) return;
    const writer = transport.begin(message.to, RAFT.kind, true, stream);
    if (writer === null) return;
    writer.u32(group);
    encodeMessage(message, writer);
    transport.end(message.to, isDeferrable(message));
  }
}

function malformed(what: string): KahunaError<'MESSAGE_MALFORMED'> {
  return new KahunaError('MESSAGE_MALFORMED', what);
}
