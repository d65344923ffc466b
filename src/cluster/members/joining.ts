/**
 * How a node becomes a member. It connects to any member, proves that it knows the secret, and sends its name and
 * address. The member adds it to the list (members.ts) and answers with the list, from which the node starts like any
 * other.
 *
 * A member that has lost its disk asks in the same way, and gets its old number: Raft gives it no vote before it has
 * its data again (raft/amnesia.ts).
 *
 *   greeting: see greeting.ts; releases up to 0.2.0 send none
 *   request:  u32 data format, u32 port | name | host (both after their lengths)
 *   answer:   u8 outcome | text (after its length): the list, or the reason
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import { Channel } from '../../transport/channel.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import { HandshakeRefused, REFUSALS } from '../../transport/refusals.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import { decodeMembers } from '../metadata/member-list.ts';
import type { Member, MemberList } from '../topology.ts';
import { type KnownVersions, newestOf } from '../versions.ts';
import { sendGreeting } from './greeting.ts';

/** On the wire: append-only. `later`: the same request may succeed soon. */
export const JOIN_OUTCOMES = { admitted: 0, refused: 1, later: 2 } as const;
export type JoinOutcome = (typeof JOIN_OUTCOMES)[keyof typeof JOIN_OUTCOMES];

export interface JoinRequest extends Member {
  readonly format: number;
}

export interface JoinAnswer {
  readonly outcome: JoinOutcome;
  readonly text: string;
}

/** Longest time for an answer, and the pause before the next attempt, in ms. */
const ANSWER_MS = 10_000;
const AGAIN_MS = 300;
/** Interval at which a node logs why it is still waiting, in ms. */
const SAY_MS = 10_000;

/** Throws KahunaError 'BYTES_MALFORMED'. */
export function readJoinRequest(payload: Uint8Array): JoinRequest {
  const reader = new ByteReader(payload);
  const format = reader.u32();
  const port = reader.u32();
  const name = Buffer.from(reader.lengthPrefixed()).toString('utf8');
  const host = Buffer.from(reader.lengthPrefixed()).toString('utf8');
  reader.expectEnd();
  return { format, port, name, host };
}

/** The newest version known to a node that sent no greeting. Release 0.2.0 has format 6 and version 3. */
export function impliedVersion({ format }: JoinRequest): number {
  return format >= 6 ? 3 : 0;
}

export function writeJoinRequest(writer: ByteWriter, { format, port, name, host }: JoinRequest): void {
  writer.u32(format);
  writer.u32(port);
  for (const text of [name, host]) writer.lengthPrefixed(Buffer.from(text, 'utf8'));
}

export function writeJoinAnswer(writer: ByteWriter, { outcome, text }: JoinAnswer): void {
  writer.u8(outcome);
  writer.lengthPrefixed(Buffer.from(text, 'latin1'));
}

/** Throws KahunaError 'BYTES_MALFORMED'. */
function readJoinAnswer(payload: Uint8Array): JoinAnswer {
  const reader = new ByteReader(payload);
  const number = reader.u8();
  const text = Buffer.from(reader.lengthPrefixed()).toString('latin1');
  const outcome = Object.values(JOIN_OUTCOMES).find((known) => known === number) ?? JOIN_OUTCOMES.refused;
  return { outcome, text };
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
      if (outcome === JOIN_OUTCOMES.admitted) return decodeMembers(text);
      const address = `${contact.host}:${contact.port}`;
      if (outcome === JOIN_OUTCOMES.refused)
        throw new KahunaError('JOIN', `join: ${address} refuses this node: ${text}`);
      if (clock.monotonicMs() < sayAtMs) continue;
      sayAtMs = clock.monotonicMs() + SAY_MS;
      node.log.warn('this node cannot join yet, and asks again', { address, reason: text });
    }
    await new Promise<void>((resolve) => timers.after(AGAIN_MS, resolve));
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
    return { outcome: isFinal ? JOIN_OUTCOMES.refused : JOIN_OUTCOMES.later, text: error.message };
  }
}

function answerTo(channel: Channel, request: JoinRequest, { timers }: Platform): Promise<JoinAnswer> {
  return new Promise<JoinAnswer>((resolve, reject) => {
    const timer = timers.after(ANSWER_MS, () => {
      channel.abandon(new Error(`no answer within ${ANSWER_MS} ms`));
    });
    channel.attach({
      heard: () => undefined,
      drained: () => undefined,
      closed: (error) => {
        timer.cancel();
        reject(error ?? new Error('the connection was closed'));
      },
      message: (kind, payload) => {
        if (kind !== MESSAGE_KINDS.joinAnswer) return;
        timer.cancel();
        resolve(readJoinAnswer(payload));
        channel.close();
      },
    });
    writeJoinRequest(channel.begin(MESSAGE_KINDS.joinRequest), request);
    channel.end();
    channel.flush();
  });
}
