/**
 * Tells the other nodes that clients wait for admission here, so that their background work yields. The same messages
 * measure the base latency: the time that a round trip and a sync take without any queue. It is the minimum of recent
 * samples, because some probe finds the queues empty even under load.
 */
import type { Pacer } from '../../../base/pacer.ts';
import type { GroupId, NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import type { SyncTime, SyncTimer } from '../../../partition/replica/sync-timer.ts';
import type { Load } from '../../api.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { PeerCalls, type WithId } from '../../peer-calls.ts';
import type { Route } from '../../route.ts';

const LOAD_PROBE = defineMessage({
  name: 'loadProbe',
  kind: 141,
  since: 'advisory',
  schema: s.struct({ id: s.u32, isBusy: s.bool }),
});
const LOAD_ECHO = defineMessage({ name: 'loadEcho', kind: 142, since: 'advisory', schema: s.struct({ id: s.u32 }) });

/** The time between the probes of a node that has clients but is not busy, and the timeout of a probe. */
const PROBE_MS = 2_000;
/** A busy node takes this many samples in about half a minute. */
const SAMPLES_MAX = 150;
/** Fewer samples may all have met a queue. */
const SAMPLES_MIN = 3;
/** Fewer requests between two reports, such as renewals beside a flood of transactions, make no partition busy. */
const BUSY_REQUESTS_MIN = 32;

interface LoadProbesHost {
  readonly messenger: Messenger;
  readonly syncs: Pick<SyncTimer, 'last'>;
  readonly pace: Pacer;
  readonly routes: ReadonlyMap<GroupId, Route>;
  readonly progress: { readonly latestMs: number };
}

export class LoadProbes implements Load {
  batchCount = 1;
  readonly roundTripsMs = new Map<NodeId, number>();
  readonly #host: LoadProbesHost;
  readonly #calls: PeerCalls<WithId>;
  readonly #syncTimes: SyncTime[] = [];
  readonly #samplesMs = new Map<NodeId, number[]>();
  #syncMs = 0;
  #probedMs = Number.NEGATIVE_INFINITY;

  constructor(host: LoadProbesHost) {
    const { messenger, pace } = host;
    this.#host = host;
    this.#calls = new PeerCalls(messenger, LOAD_ECHO);
    messenger.on(LOAD_PROBE, (from, { id, isBusy }) => {
      if (isBusy) pace.noteBusy();
      messenger.send(from, LOAD_ECHO, { id });
      // A leader needs current measurements even if all clients are at other nodes.
      this.#measure(false);
    });
    messenger.onLinkUp((node) => this.#probe(node, false));
    messenger.onLinkDown((node) => {
      this.#samplesMs.delete(node);
      this.roundTripsMs.delete(node);
    });
  }

  get progressMs(): number {
    return this.#host.progress.latestMs;
  }

  get nearestMs(): number {
    return this.roundTripsMs.size === 0 ? 0 : Math.min(...this.roundTripsMs.values());
  }

  /** Any node may lead, so the farthest one counts. */
  get baseLatencyMs(): number {
    return this.#syncMs + Math.max(0, ...this.roundTripsMs.values());
  }

  report(isBusy: boolean): void {
    this.batchCount = takeBatchCount(this.#host.routes.values(), this.#host.messenger.connected);
    if (isBusy) this.#host.pace.noteBusy();
    this.#measure(isBusy);
  }

  #measure(isBusy: boolean): void {
    const nowMs = this.#host.messenger.platform.clock.monotonicMs();
    if (!isBusy && nowMs - this.#probedMs < PROBE_MS) return;
    this.#probedMs = nowMs;
    addSample(this.#syncTimes, this.#host.syncs.last);
    // Lower bounds include no queue, so a few of them prove that the disk has become slower.
    this.#syncMs = Math.max(
      minimumOf(this.#syncTimes.map(({ atMostMs }) => atMostMs)),
      minimumOf(this.#syncTimes.slice(-SAMPLES_MIN).map(({ atLeastMs }) => atLeastMs)),
    );
    for (const node of this.#host.messenger.connected) this.#probe(node, isBusy);
  }

  /** A new link is probed until it has enough samples, so that the first clients are not taken for an overload. */
  #probe(node: NodeId, isBusy: boolean): void {
    const { clock } = this.#host.messenger.platform;
    const sentMs = clock.monotonicMs();
    const samples = this.#samplesMs.getOrInsert(node, []);
    void this.#calls.call(node, LOAD_PROBE, { id: this.#calls.nextId(), isBusy }, PROBE_MS).then((echo) => {
      if (echo === null || this.#samplesMs.get(node) !== samples) return;
      addSample(samples, clock.monotonicMs() - sentMs);
      if (samples.length < SAMPLES_MIN) this.#probe(node, false);
      else this.roundTripsMs.set(node, minimumOf(samples));
    });
  }
}

/**
 * See Load.batchCount. Resets the counts. A leader forms the next batch while it replicates one. If no other node sends
 * it requests, as with cluster clients, its own must fill both (bench: compat/bench/capacity.ts).
 */
export function takeBatchCount(routes: Iterable<Route>, peers: readonly NodeId[]): number {
  let [total, most] = [0, 0];
  for (const route of routes) {
    const leadsOthers = peers.length > 0 && route.leader !== 0 && !peers.includes(route.leader);
    total += route.submittedCount * (leadsOthers && route.receivedCount < BUSY_REQUESTS_MIN ? 2 : 1);
    most = Math.max(most, route.submittedCount);
    route.submittedCount = 0;
    route.receivedCount = 0;
  }
  return Math.max(1, total / Math.max(most, BUSY_REQUESTS_MIN));
}

function addSample<T>(samples: T[], sample: T): void {
  if (samples.push(sample) > SAMPLES_MAX) samples.shift();
}

function minimumOf(samples: readonly number[]): number {
  return samples.length < SAMPLES_MIN ? 0 : Math.min(...samples);
}
