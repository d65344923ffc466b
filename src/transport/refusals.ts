/**
 * The reasons why two nodes do not connect. The side that finds a reason sends its number before it closes, so that
 * both sides can log it. Each side uses its own texts, because the other has not proved its identity.
 */
import { KahunaError } from '../base/errors.ts';
import type { LogFields, Logger } from '../base/log.ts';
import type { Clock } from '../base/platform.ts';
import { REFUSALS_REMEMBERED_MAX, REFUSAL_REPEAT_MS } from './limits.ts';

/** On the wire: append-only. */
export const REFUSALS = {
  other: 0,
  secret: 1,
  cluster: 2,
  sameNode: 3,
  wrongNode: 4,
  taken: 5,
  removed: 6,
  version: 7,
} as const;
export type Refusal = (typeof REFUSALS)[keyof typeof REFUSALS];

const REASONS: ReadonlyMap<number, string> = new Map([
  [REFUSALS.secret, 'cluster-secret is not the same on both nodes'],
  [
    REFUSALS.cluster,
    'the nodes belong to different clusters: the names in initial-cluster, partitions and replication-factor must be the same on all',
  ],
  [REFUSALS.sameNode, 'both nodes have the same node-id'],
  [REFUSALS.wrongNode, 'another node than initial-cluster says answers at the address'],
  [REFUSALS.removed, 'the node was removed from the cluster'],
  [REFUSALS.taken, 'another running node with this node-id is connected: the second one is kept out'],
]);

/** Reasons that read differently on the side that was refused. */
const TOLD_REASONS: ReadonlyMap<number, string> = new Map([
  [REFUSALS.taken, 'another running node has the node-id of this one, which therefore does not join'],
  [REFUSALS.version, 'the builds of the two nodes cannot run in one cluster'],
]);

export class HandshakeRefused extends KahunaError<'HANDSHAKE_REFUSED'> {
  readonly refusal: Refusal;
  /** The other side found the reason, so it must not be sent back. */
  readonly isTold: boolean;

  constructor(reason: string, refusal: Refusal, isTold: boolean) {
    super('HANDSHAKE_REFUSED', reason);
    this.refusal = refusal;
    this.isTold = isTold;
  }
}

/** `detail` describes the situation, for reasons without a text of their own. */
export function refused(detail: string, refusal: Refusal = REFUSALS.other): HandshakeRefused {
  return new HandshakeRefused(REASONS.get(refusal) ?? detail, refusal, false);
}

/**
 * The reason that another node has sent. A node exits when it learns that it was removed, so it must not accept that
 * reason from an unknown peer.
 */
export function toldRefusal(payload: Buffer, isProved: boolean): HandshakeRefused {
  const number = payload[0] ?? 0;
  const known = Object.values(REFUSALS).find((one) => one === number) ?? REFUSALS.other;
  const refusal = known === REFUSALS.removed && !isProved ? REFUSALS.other : known;
  const reason = TOLD_REASONS.get(refusal) ?? REASONS.get(refusal);
  return new HandshakeRefused(reason ?? 'the other node refused the connection', refusal, true);
}

/**
 * Logs repeated problems rarely: nodes try to connect several times a second, so each problem is logged once and then
 * at long intervals.
 */
export class RareWarnings {
  readonly #log: Logger;
  readonly #clock: Clock;
  /**
   * By key, the time at which to log it next (monotonic ms), and the number of repetitions since it was logged; oldest
   * first.
   */
  readonly #known = new Map<string, { readonly nextMs: number; count: number }>();

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** `key` identifies the problem. With `graceMs`, it is logged only if it still occurs after that time. */
  warn(key: string, event: string, fields: LogFields, graceMs = 0): void {
    const now = this.#clock.monotonicMs();
    const known = this.#known.get(key);
    if (known !== undefined && now < known.nextMs) {
      known.count++;
      return;
    }
    const isTold = known !== undefined || graceMs === 0;
    this.#known.delete(key);
    this.#known.set(key, { nextMs: now + (isTold ? REFUSAL_REPEAT_MS : graceMs), count: 0 });
    for (const oldest of this.#known.keys()) {
      if (this.#known.size <= REFUSALS_REMEMBERED_MAX) break;
      this.#known.delete(oldest);
    }
    if (isTold)
      this.#log.warn(event, known === undefined || known.count === 0 ? fields : { ...fields, repeated: known.count });
  }

  /** Problems whose key begins like this are solved: if one returns, it is logged at once. */
  forget(beginning: string): void {
    for (const key of this.#known.keys()) if (key.startsWith(beginning)) this.#known.delete(key);
  }
}
