/**
 * How a node becomes a member. It connects to any member, proves that it knows the secret, and sends its name and
 * address. The member adds it to the list (admission.ts) and answers with the list, from which the node starts like
 * any other.
 *
 * A member that has lost its disk asks in the same way, and gets its old number: Raft gives it no vote before it has
 * its data again (raft/amnesia.ts).
 *
 * A greeting (greeting.ts) precedes the request. Releases up to 0.2.0 send none.
 */
import { KahunaError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Platform } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { Channel } from '../../transport/channel.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import { HandshakeRefused, REFUSALS } from '../../transport/refusals.ts';
import { defineMessage, sendOver } from '../message-table.ts';
import { decodeMembers } from '../metadata/member-list.ts';
import type { Member, MemberList } from '../topology.ts';
import { type KnownVersions, newestOf } from '../versions.ts';
import { PROTOCOL, sendGreeting } from './greeting.ts';

/** On the wire: append-only. `later`: the same request may succeed soon. An unknown outcome counts as a refusal. */
const OUTCOMES = ['admitted', 'refused', 'later'] as const;
const OUTCOME = s.map(
  s.u8,
  (at) => OUTCOMES[at] ?? 'refused',
  (outcome) => OUTCOMES.indexOf(outcome),
);

const JOIN_REQUEST = defineMessage({
  name: 'joinRequest',
  kind: 54,
  since: 3,
  schema: s.struct({ format: s.u32, port: s.u32, name: s.utf8, host: s.utf8 }),
});

/** `text` is the list of members, or the reason why the node was not admitted. */
const JOIN_ANSWER = defineMessage({
  name: 'joinAnswer',
  kind: 55,
  since: 3,
  schema: s.struct({ outcome: OUTCOME, text: s.latin1 }),
});

export type JoinRequest = s.Infer<typeof JOIN_REQUEST.schema>;
export type JoinAnswer = s.Infer<typeof JOIN_ANSWER.schema>;

/** Longest time for an answer, and the pause before the next attempt, in ms. */
const ANSWER_MS = 10_000;
const AGAIN_MS = 300;
/** Interval at which a node logs why it is still waiting, in ms. */
const SAY_MS = 10_000;

/** Answers the request that arrives on a connection. `newestVersion` is the newest one that the asking build knows. */
export function serveJoin(
  channel: Channel,
  admit: (request: JoinRequest, newestVersion: number) => Promise<JoinAnswer>,
): void {
  let toldVersion = 0;
  channel.attach({
    closed: () => undefined,
    message: (kind, payload) => {
      if (kind === PROTOCOL.kind) toldVersion = s.decode(PROTOCOL.schema, payload);
      if (kind !== JOIN_REQUEST.kind) return;
      const request = s.decode(JOIN_REQUEST.schema, payload);
      void admit(request, toldVersion).then((answer) => {
        if (!channel.isClosed) sendOver(channel, JOIN_ANSWER, answer);
      });
    },
  });
}

export interface JoiningNode {
  readonly platform: Platform;
  readonly log: Logger;
  readonly secret: string;
  /** The cluster addresses of any members. */
  readonly contacts: readonly { readonly host: string; readonly port: number }[];
  readonly member: Member;
  readonly known: KnownVersions;
}

/** Asks until a member has answered. Rejects with KahunaError 'JOIN' if the cluster refuses this node. */
export async function join(node: JoiningNode): Promise<MemberList> {
  const { clock, timers } = node.platform;
  let sayAtMs = clock.monotonicMs();
  for (;;) {
    for (const contact of node.contacts) {
      const { outcome, text } = await ask(node, contact);
      if (outcome === 'admitted') return decodeMembers(text);
      const address = `${contact.host}:${contact.port}`;
      if (outcome === 'refused') throw new KahunaError('JOIN', `join: ${address} refuses this node: ${text}`);
      if (clock.monotonicMs() < sayAtMs) continue;
      sayAtMs = clock.monotonicMs() + SAY_MS;
      node.log.warn('this node cannot join yet, and asks again', { address, reason: text });
    }
    await sleep({ timers }, AGAIN_MS);
  }
}

async function ask(node: JoiningNode, contact: { readonly host: string; readonly port: number }): Promise<JoinAnswer> {
  const { platform, secret, member, known } = node;
  try {
    const connection = await platform.network.connect({ ...contact, timeoutMs: 2_000 });
    const { clock, timers, random } = platform;
    const identity = { clusterId: '', node: 0, bootEpoch: 0 };
    const channel = new Channel({ connection, identity, secret, clock, timers, random });
    await channel.dial(PURPOSES.join, { node: 0 });
    sendGreeting(channel, known);
    return await answerTo(channel, { ...member, format: newestOf(known).dataFormat }, platform);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const isFinal = error instanceof HandshakeRefused && error.refusal === REFUSALS.secret;
    return { outcome: isFinal ? 'refused' : 'later', text: error.message };
  }
}

function answerTo(channel: Channel, request: JoinRequest, { timers }: Platform): Promise<JoinAnswer> {
  return new Promise<JoinAnswer>((resolve, reject) => {
    const timer = timers.after(ANSWER_MS, () => {
      channel.abandon(new Error(`no answer within ${ANSWER_MS} ms`));
    });
    channel.attach({
      closed: (error) => {
        timer.cancel();
        reject(error ?? new Error('the connection was closed'));
      },
      message: (kind, payload) => {
        if (kind !== JOIN_ANSWER.kind) return;
        timer.cancel();
        resolve(s.decode(JOIN_ANSWER.schema, payload));
        channel.close();
      },
    });
    sendOver(channel, JOIN_REQUEST, request);
  });
}
