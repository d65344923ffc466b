/**
 * Ends a generation of the ephemeral class that has lost its memory, and begins the next one (generation.ts). Any node
 * may do both, and none keeps state between them.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { Route } from '../route.ts';
import { ephemeralVoters, isMajority, type LiveTopology } from '../topology.ts';
import type { VoterProbe } from './voter-probe.ts';
import {
  blockEveryMajority,
  decodeGeneration,
  following,
  type Generation,
  holdersOf,
  verdictOn,
} from './generation.ts';

/**
 * A voter that is down, and is needed for a majority that still has its state, is waited for during this many election
 * timeouts.
 */
const AWAITED_ELECTIONS = 5;
/** Time between two probes during that wait, in ms. */
const ASK_AGAIN_MS = 200;

export interface GenerationChangeHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly topology: LiveTopology;
  readonly text: Pick<SharedText, 'revision' | 'text' | 'refresh' | 'replace'>;
  readonly settings: CurrentSettings;
  readonly isUp: (node: NodeId) => boolean;
  /** Of this node, or of a connected one; 0 if it is unknown. */
  bootEpochOf(node: NodeId): number;
  /** Requests of this node wait in it while the class has no leader. */
  readonly route: Pick<Route, 'leader' | 'held'>;
}

export class GenerationChange {
  readonly #host: GenerationChangeHost;
  readonly #voterProbe: VoterProbe;
  #isClosed = false;

  constructor(host: GenerationChangeHost, voterProbe: VoterProbe) {
    this.#host = host;
    this.#voterProbe = voterProbe;
  }

  /** For a node that knows no leader. Rejects with ReplyError if the metadata group has none either. */
  async examine(): Promise<void> {
    const { text } = this.#host;
    await text.refresh();
    if (!decodeGeneration(text.text).isEnded) await this.#maybeEnd(decodeGeneration(text.text), text.revision);
    const present = decodeGeneration(text.text);
    if (present.isEnded && this.#host.route.held.length > 0) await this.#maybeBegin(present, text.revision);
  }

  /**
   * The answers of one round are given at different times, between which one node may be restored and another restart.
   * Two equal rounds show that the same processes lacked their state at the same time.
   */
  async #maybeEnd(generation: Generation, revision: number): Promise<void> {
    const { clock, text, log, settings } = this.#host;
    const electionTimeoutMs = settings.values['election-timeout'];
    const first = await this.#look(generation);
    // Giving up is useful only if the next generation can begin.
    if (first.verdict === 'alive' || (first.verdict === 'waiting' && this.#initialMembers() === null)) return;
    const untilMs = clock.monotonicMs() + (first.verdict === 'waiting' ? AWAITED_ELECTIONS * electionTimeoutMs : 0);
    do {
      if (first.verdict === 'waiting') await sleep(this.#host, ASK_AGAIN_MS);
      if (this.#isClosed) return;
      const again = await this.#look(generation);
      if (again.verdict !== first.verdict || again.empty !== first.empty) return;
    } while (clock.monotonicMs() < untilMs);
    if (!(await text.replace(revision, JSON.stringify({ ...generation, isEnded: true })))) return;
    log.warn('the ephemeral keys and locks are lost: too many of their replicas have restarted or are away', {
      generation: generation.number,
    });
  }

  async #look(generation: Generation): Promise<{ readonly verdict: string; readonly empty: string }> {
    const testimonies = await this.#voterProbe.ask(holdersOf(generation));
    const empty = testimonies.filter(({ hasMemory }) => !hasMemory).map(({ bootEpoch }) => bootEpoch);
    return { verdict: verdictOn(generation, testimonies, this.#removedOf(generation)), empty: empty.join() };
  }

  async #maybeBegin(ended: Generation, revision: number): Promise<void> {
    const host = this.#host;
    const informed = (await this.#voterProbe.ask(holdersOf(ended))).map(({ node }) => node);
    if (!blockEveryMajority([...informed, ...this.#removedOf(ended)], ended)) return;
    // A leader that is cut off answers reads until its lease ends.
    const { values } = host.settings;
    if (values['read-consistency'] === 'lease' && informed.length < holdersOf(ended).length)
      await sleep(this.#host, values['election-timeout']);
    const initialMembers = this.#initialMembers();
    if (this.#isClosed || initialMembers === null) return;
    const voters = ephemeralVoters(host.topology);
    const next = following(ended, { voters, founders: initialMembers, begunAtMs: host.clock.wallMs() });
    if (await host.text.replace(revision, JSON.stringify(next)))
      host.log.info('the ephemeral class begins, empty', { generation: next.number, voters });
  }

  /** The wanted voters that are connected; null if they are not a majority. */
  #initialMembers(): Generation['founders'] | null {
    const host = this.#host;
    const voters = ephemeralVoters(host.topology);
    const isThere = (node: NodeId): boolean => host.isUp(node) && host.bootEpochOf(node) !== 0;
    return isMajority(voters, isThere) ? voters.filter(isThere).map((node) => [node, host.bootEpochOf(node)]) : null;
  }

  #removedOf(generation: Generation): readonly NodeId[] {
    return holdersOf(generation).filter((holder) => this.#host.topology.isRemoved(holder));
  }

  close(): void {
    this.#isClosed = true;
  }
}
