/**
 * Real processes behind the interface that workloads use: the same workloads and checkers as in the simulator, over
 * real sockets.
 */
import { RECONNECT_MAX_MS } from '../../../src/transport/limits.ts';
import { SeededRandom } from '../../../test/doubles/seeded-random.ts';
import type { Load, Stage } from '../../../test/simulation/workloads/stage.ts';
import type { Endpoint } from '../../harness/deployment.ts';
import { pause } from '../../harness/wait.ts';
import { ChaosClient } from './client.ts';
import { Pacing } from './pacing.ts';
import type { Timeline } from './timeline.ts';

export interface ChaosStageSetup {
  readonly endpoints: readonly Endpoint[];
  readonly load: Load;
  readonly seed: number;
  readonly timeline: Timeline;
  readonly replicaCount: number;
  readonly hasLastRelease: boolean;
  readonly ordersRevisions: boolean;
  /** Bounds on the difference between clocks in this scenario, beyond the usual difference of any machines. */
  readonly clocks: ClockBounds;
}

export interface ClockBounds {
  /** Rates of monotonic clocks differ by this fraction at most. */
  readonly drift: number;
  /** Faults set the wall clocks while the scenario runs. */
  readonly areSteppedByFaults: boolean;
}

/**
 * Within a lease, the clock of a node and that of this process may diverge by this much, and be read at different
 * moments.
 */
const LEASE_MARGIN_MS = 30;
/** A partition's time follows a wall clock that was set by this fraction at most (src/partition/partition-time.ts). */
const SLEW = 0.001;
/** Share of connections that go to another node than the client's own. */
const ELSEWHERE_CHANCE = 0.2;

export class ChaosStage implements Stage {
  readonly load: Load;
  readonly pacing: Pacing;
  readonly hasFaults = true;
  readonly nodeCount: number;
  readonly replicaCount: number;
  readonly hasLastRelease: boolean;
  readonly ordersRevisions: boolean;
  readonly random: SeededRandom;
  /** Evidence, by name. */
  readonly marks = new Map<string, number>();
  readonly violations: string[] = [];
  isStopping = false;
  readonly #setup: ChaosStageSetup;
  #clients = 0;

  constructor(setup: ChaosStageSetup) {
    this.#setup = setup;
    this.load = setup.load;
    this.pacing = new Pacing(setup.timeline);
    this.nodeCount = setup.endpoints.length;
    this.replicaCount = setup.replicaCount;
    this.ordersRevisions = setup.ordersRevisions;
    this.hasLastRelease = setup.hasLastRelease;
    this.random = new SeededRandom(setup.seed);
  }

  get nowMs(): number {
    return this.#setup.timeline.nowMs();
  }

  /**
   * Later than the nodes would say: they may have been connected during a fault, and need at most RECONNECT_MAX_MS after
   * it.
   */
  get lastApartMs(): number {
    const last = this.#setup.timeline.faults.at(-1);
    return last === undefined ? Number.NEGATIVE_INFINITY : Math.min(last.endMs + RECONNECT_MAX_MS, this.nowMs);
  }

  sleep(ms: number): Promise<void> {
    return pause(ms);
  }

  after(ms: number, callback: () => void): void {
    setTimeout(callback, ms);
  }

  createClient(name: string): ChaosClient {
    const { endpoints, timeline } = this.#setup;
    // All connections of one client have the same home node, so that every node has clients of every workload.
    const actor = name.replace(/\.\d+$/, '');
    const random = this.random.fork(`client ${name}`);
    const home = endpoints[homeOf(actor) % endpoints.length] as Endpoint;
    this.#clients += 1;
    return new ChaosClient({
      kind: this.#clients % 2 === 0 ? 'ioredis' : 'raw',
      name,
      chooseEndpoint: () => (random.chance(ELSEWHERE_CHANCE) ? random.pick(endpoints) : home),
      timeline,
      violation: (text) => this.violation(text),
    });
  }

  surelyUntil(startMs: number, ttlMs: number): number {
    const { drift, areSteppedByFaults } = this.#setup.clocks;
    const apart = drift * 2 + (areSteppedByFaults ? SLEW : 0);
    // Another leader's clock may have measured the start of the lease, and may have drifted since the scenario began.
    return startMs + ttlMs * (1 - apart) - startMs * drift - LEASE_MARGIN_MS;
  }

  /** The state of real processes cannot be inspected between two of their steps. */
  holdersOf(): number {
    return Number.POSITIVE_INFINITY;
  }

  mark(name: string, times = 1): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + times);
  }

  /** Clients record their observations themselves, since they know the node. */
  ended(): void {
    return;
  }

  violation(text: string): void {
    this.violations.push(text);
  }
}

/** Uses the number behind the name, so that consecutive clients have consecutive home nodes. */
function homeOf(actor: string): number {
  return Number(/\d+$/.exec(actor)?.[0] ?? 0);
}
