/**
 * Acts on the results of one comparison (scrub.ts).
 *
 * - Replicas that differ are compared again, at a later index if there is one: a single comparison never causes a
 *   rebuild. A replica that differs from a strict majority of the voters both times (scrub-verdict.ts) gets a verdict,
 *   and is rebuilt from its leader (quarantine.ts); the leader itself hands over first. Without a majority nothing
 *   shows which replica is right: the log says where they differ and what to do. The next round begins soon, because a
 *   replica that was down may break the tie.
 * - A replica without a result (it lags, has just started, or is being rebuilt) is asked once or twice more, and then
 *   left out of this range until the next round.
 */
import { compareBytes } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { LogFields, Logger } from '../../base/log.ts';
import type { Messenger } from '../messenger.ts';
import { SCRUB_VERDICT, type ScrubFinding, type ScrubHash, type ScrubRequest } from './scrub-codec.ts';
import { reasonOf, shownRange } from './scrub-participant.ts';
import type { ScrubRound, ScrubRounds, Suspicion } from './scrub-rounds.ts';
import { compareReplicas } from './scrub-verdict.ts';

export interface Findings {
  readonly round: ScrubRound;
  readonly wanted: ScrubRequest;
  /** Connected replicas that had no result, or did not answer. */
  readonly missed: Set<NodeId>;
  readonly found: Map<NodeId, ScrubFinding['found']>;
  tail: ScrubRound['tail'];
}

/** The content of each replica as a string that is equal for equal content. */
type Said = ReadonlyMap<NodeId, string>;

interface ScrubJudgeHost {
  readonly node: NodeId;
  readonly log: Logger;
  readonly messenger: Messenger;
}

export class ScrubJudge {
  readonly #host: ScrubJudgeHost;
  readonly #rounds: ScrubRounds;

  constructor(host: ScrubJudgeHost, rounds: ScrubRounds) {
    this.#host = host;
    this.#rounds = rounds;
  }

  judge(comparison: Findings): void {
    const { round } = comparison;
    const own = comparison.found.get(this.#host.node);
    if (own === 'damaged') {
      this.#rounds.abandon(round);
      return;
    }
    if (own === undefined || own === 'missed') {
      // The index is not committed, or not applied here, so there is nothing to compare with.
      this.#rounds.pause(round);
      return;
    }
    const { said, end } = opinions(comparison, own);
    const agreement = compareReplicas(said, round.replica.core.confState);
    if (agreement.kind === 'equal') this.#agreed(comparison, own, said);
    // Without a majority any replica may be wrong.
    else if (agreement.kind === 'undecided')
      this.#differ(comparison, own, { said, end, nodes: [...said.keys()], guilty: [] });
    else this.#differ(comparison, own, { said, end, nodes: agreement.nodes, guilty: agreement.nodes });
  }

  #agreed(comparison: Findings, own: ScrubHash, said: Said): void {
    const { round, missed, found } = comparison;
    const members = round.replica.core.followers().length + 1;
    const isSomebodyMissing = members > [...found.values()].filter((one) => one !== 'missed').length;
    // A missing replica may be the one that differs.
    const isWorthwhile = missed.size > 0 || (round.suspicion !== null && isSomebodyMissing);
    if (isWorthwhile && this.#rounds.mayTryAgain(round)) return;
    if (isSomebodyMissing) {
      this.#rounds.lacks(round);
      if (round.suspicion !== null) this.#undecided(comparison, said);
    } else if (round.suspicion !== null) {
      this.#host.log.warn('replicas held different data, and hold the same now', told(comparison, said));
    }
    this.#rounds.advance(round, own, comparison.tail);
  }

  /**
   * `guilty`: replicas that differ from a majority. They are told to rebuild themselves if they were under suspicion
   * before.
   */
  #differ(
    comparison: Findings,
    own: ScrubHash,
    by: Suspicion & { readonly said: Said; readonly guilty: readonly NodeId[] },
  ): void {
    const { round } = comparison;
    const { suspicion } = round;
    const { nodes, end, said } = by;
    if (suspicion === null) {
      this.#host.log.warn('replicas hold different data; they are compared once more', told(comparison, said));
      this.#rounds.differs(round, { nodes, end });
      return;
    }
    const guilty = by.guilty.filter((node) => suspicion.nodes.includes(node));
    if (guilty.length > 0) {
      this.#rounds.advance(round, own, comparison.tail);
      this.#condemn(guilty, comparison);
    } else if (this.#rounds.mayTryAgain(round)) {
      round.suspicion = { nodes, end: suspicion.end };
    } else {
      this.#undecided(comparison, said);
      this.#rounds.advance(round, own, comparison.tail);
    }
  }

  #undecided(comparison: Findings, said: Said): void {
    this.#rounds.report.undecided++;
    this.#host.log.error('replicas hold different data, and no majority of them says which is right', {
      ...told(comparison, said),
      advice: 'wait for replicas that are away; if one is known to have failed, rebuild it from an empty directory',
    });
  }

  /** Tells replicas that differ from the majority of the voters to rebuild themselves. */
  #condemn(nodes: readonly NodeId[], { round, wanted }: Findings): void {
    const { log, node: self, messenger } = this.#host;
    const { group, index } = wanted;
    for (const node of nodes) {
      this.#rounds.report.condemned++;
      const range = shownRange(wanted);
      log.error('a replica differs from most others: it is rebuilt from them', { group, node, index, range });
      if (node !== self) messenger.send(node, SCRUB_VERDICT, wanted);
    }
    if (nodes.includes(self)) round.replica.replacement.quarantine(reasonOf(wanted));
  }
}

/** The contents as strings, and the end of the longest hash. */
function opinions({ found, missed }: Findings, own: ScrubHash): { readonly said: Said; readonly end: Uint8Array } {
  const said = new Map<NodeId, string>();
  let { end } = own;
  for (const [node, one] of found) {
    if (one === 'missed' || one === 'damaged') continue;
    if (one.stateFormat !== own.stateFormat) {
      // Another version of this program encodes the state differently.
      found.set(node, 'missed');
      missed.add(node);
      continue;
    }
    said.set(node, `${one.hash} ${one.count} ${one.stateChecksum} ${Buffer.from(one.end).toString('hex')}`);
    if (compareBytes(one.end, end) > 0) ({ end } = one);
  }
  return { said, end };
}

function told({ wanted, missed }: Findings, said: Said): LogFields {
  const { group, index } = wanted;
  return { group, index, range: shownRange(wanted), said: Object.fromEntries(said), missed: [...missed] };
}
