/**
 * Transactions across partitions, with a fault at one node at each step: the coordinator's, the anchor's, or a
 * participant's. In every case the transaction is applied as a whole or not at all, its client is not told otherwise,
 * locks and records disappear by themselves within seconds, and clients of other nodes see only latency.
 *
 * Three nodes lead one partition each. The test watches the steps of the coordinator (Transactions.step). The fault
 * strikes when a step is about to be sent, is on its way, or has been answered. STRIKES=all: each strike point with
 * each kind of strike.
 */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import { LeaderSteps } from '../../src/cluster/requests/transactions/leader-steps.ts';
import { ABORT_KEPT_MS } from '../../src/partition/limits.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { decidedAt, preparedAt } from '../support/open-transactions.ts';
import { method } from './planted/patch.ts';
import type { Profile } from './profile.ts';
import { ScriptedCluster, type Sent } from './scripted-cluster.ts';
import type { Outcome, Request } from './workloads/stage.ts';
import type { World } from './world.ts';

const PARTITIONS = 3;
/** After this time every lock is released, and clients of other nodes are served, ms. */
const LOCKS_GONE_MS = 3_000;
/** After this time nothing is left of the transaction, ms. */
const SETTLED_MS = 6_000;
const PAUSE_MS = 1_500;
const GRACE_MS = 30_000;
/** Leaders transfer leadership to the preferred node at most every 30 s. */
const CAST_MS = 60_000;
/** Shorter than the delay between two nodes. */
const ON_ITS_WAY_MS = 0.2;
/** Long enough for the step to arrive, and too short to replicate it. */
const ARRIVED_MS = 1;

const profile: Partial<Profile> = {
  partitions: PARTITIONS,
  electionTimeoutMs: 400,
  heartbeatMs: 50,
  commandTimeoutMs: 5_000,
  checkpointIntervalMs: 2_000,
  latencyMs: { min: 0.5, max: 0.8 },
  diskMs: { min: 0.1, max: 0.5 },
  storeMs: { min: 0, max: 1 },
  drift: 0.0001,
};

/** A key in each partition; node `i` prefers to lead partition `i`. */
const KEYS = [1, 2, 3].map((group) => {
  for (let i = 0; ; i++) {
    const key = `key${group}:${i}`;
    if (Math.floor((slotOfKey(key) * PARTITIONS) / 16_384) + 1 === group) return key;
  }
});
const [FIRST = '', SECOND = '', THIRD = ''] = KEYS;

/**
 * The point of the strike: at the last step of this name, before it is sent, `afterMs` later, or when its answer has
 * arrived.
 */
interface Moment {
  readonly name: string;
  readonly row: string;
  readonly at: 'before' | 'answer' | { readonly afterMs: number };
}

const MOMENTS: readonly Moment[] = [
  { name: 'after it has locked its keys', row: '%TXPREPARE', at: 'before' },
  { name: 'while preparations are on their way', row: '%TXPREPARE', at: { afterMs: ON_ITS_WAY_MS } },
  { name: 'while preparations are replicated', row: '%TXPREPARE', at: { afterMs: ARRIVED_MS } },
  { name: 'when all is prepared', row: '%TXPREPARE', at: 'answer' },
  { name: 'while the commit is on its way', row: '%TXCOMMIT', at: { afterMs: ON_ITS_WAY_MS } },
  { name: 'while the commit is replicated', row: '%TXCOMMIT', at: { afterMs: ARRIVED_MS } },
  { name: 'when it has committed and nobody else knows', row: '%TXCOMMIT', at: 'answer' },
  { name: 'while the others are told', row: '%TXRESOLVE', at: { afterMs: ON_ITS_WAY_MS } },
  { name: 'when all know, and nothing is forgotten', row: '%TXRESOLVE', at: 'answer' },
  { name: 'while it is being forgotten', row: '%TXFORGET', at: { afterMs: ON_ITS_WAY_MS } },
];

/**
 * The roles of the nodes, given by the order in which a client of the first node writes; the anchor is the partition of
 * its first write.
 */
interface Casting {
  readonly name: string;
  readonly calls: readonly (readonly string[])[];
  readonly victim: number;
  /** Number of preparations, and later of resolutions. */
  readonly others: number;
}

const APART = [
  ['INCR', SECOND],
  ['INCR', THIRD],
  ['GET', FIRST],
];
const CASTINGS: readonly Casting[] = [
  { name: 'its coordinator', calls: APART, victim: 1, others: 2 },
  { name: 'the leader of its anchor', calls: APART, victim: 2, others: 2 },
  { name: 'the leader of a participant', calls: APART, victim: 3, others: 2 },
  {
    name: 'its coordinator, which leads the anchor',
    calls: [
      ['INCR', FIRST],
      ['INCR', THIRD],
    ],
    victim: 1,
    others: 1,
  },
  {
    name: 'its coordinator, which leads a participant',
    calls: [
      ['INCR', SECOND],
      ['INCR', FIRST],
    ],
    victim: 1,
    others: 1,
  },
];

const STRIKES = ['kill', 'powerOff', 'pause'] as const;
type Strike = (typeof STRIKES)[number];

class Theatre extends ScriptedCluster {
  #onStep: ((row: string, phase: 'before' | 'sent' | 'answer') => Promise<void> | undefined) | null = null;
  readonly undo: () => void;

  static async open(): Promise<Theatre> {
    const theatre = await Theatre.start(profile);
    await theatre.until('each leads its own', () => theatre.isCast, CAST_MS);
    return theatre;
  }

  constructor(world: World) {
    super(world);
    const watch = (row: string, phase: 'before' | 'sent' | 'answer'): Promise<void> | undefined =>
      this.#onStep?.(row, phase);
    this.undo = method(LeaderSteps.prototype, 'step', (step) => {
      return async function (this: LeaderSteps, group, command, payload, options) {
        // Only steps of the coordinator, which is on the first node.
        if (world.turn.machine !== world.machines[0]) return step.call(this, group, command, payload, options);
        await watch(command.name, 'before');
        const answer = step.call(this, group, command, payload, options);
        void watch(command.name, 'sent');
        const reply = await answer;
        await watch(command.name, 'answer');
        return reply;
      };
    });
  }

  machine(number: number): SimMachine {
    const machine = this.world.machines[number - 1];
    assert.ok(machine !== undefined);
    return machine;
  }

  get isCast(): boolean {
    return [1, 2, 3].every((group) => this.world.leaderOf(group)?.machine === this.machine(group)) && this.isReady;
  }

  ask(node: number, ...requests: readonly Request[]): Sent {
    return this.send(this.machine(node), ...requests);
  }

  async answered(asked: readonly Sent[], limitMs: number): Promise<readonly Outcome[]> {
    await this.until('all is answered', () => asked.every(({ outcome }) => outcome !== null), limitMs);
    return asked.map(({ outcome }) => outcome as Outcome);
  }

  /** Strikes at the given point. */
  arm({ row, at }: Moment, others: number, strike: () => void): void {
    const { scheduler } = this.world;
    let left = row === '%TXPREPARE' || row === '%TXRESOLVE' ? others : 1;
    this.#onStep = (name, phase) => {
      const wanted = at === 'before' || at === 'answer' ? at : 'sent';
      if (name !== row || phase !== wanted || --left > 0) return undefined;
      this.#onStep = null;
      if (typeof at === 'object') {
        scheduler.after(at.afterMs, strike);
        return undefined;
      }
      // The transaction's next step waits for the strike.
      return new Promise((goOn) => {
        scheduler.after(0, () => {
          strike();
          goOn();
        });
      });
    };
  }

  /** Transactions of which leaders still hold locks or records. */
  get leftovers(): readonly string[] {
    return [1, 2, 3].flatMap((group) => {
      const replica = this.world.leaderOf(group)?.replica;
      if (replica === undefined) return [`${group} has no leader`];
      const parts = preparedAt(replica).map(({ name }) => `${group}: ${name} is prepared`);
      const decisions = decidedAt(replica).map(({ id }) => `${group}: ${id.counter} is decided`);
      return [...parts, ...decisions];
    });
  }

  /** Number of records of transactions; only aborts of unknown transactions are kept for a while. */
  get recordCount(): number {
    return this.world.machines.reduce((sum, machine) => {
      const replicas = [...(this.world.running(machine)?.cluster.engine.durable.replicas.values() ?? [])];
      return (
        sum + replicas.reduce((own, { applier }) => own + (applier.state.keyCounts[TRANSACTION_NAMESPACE] ?? 0), 0)
      );
    }, 0);
  }
}

describe('a transaction across partitions', function () {
  this.timeout(600_000);
  let theatre: Theatre;
  const outcomes = new Map<string, number>();

  before(async () => {
    theatre = await Theatre.open();
  });
  after(() => theatre.undo());

  CASTINGS.forEach((casting, c) => {
    MOMENTS.forEach((moment, m) => {
      const kinds =
        process.env['STRIKES'] === 'all' ? STRIKES : STRIKES.filter((_, i) => i === (c + m) % STRIKES.length);
      for (const kind of kinds) {
        it(`with ${casting.name} struck (${kind}) ${moment.name}`, () => play(casting, moment, kind));
      }
    });
  });

  it('leaves no record behind, once no abort is needed any more', async () => {
    const keptMs = profile.commandTimeoutMs + ABORT_KEPT_MS;
    await theatre.until('every record is gone', () => theatre.recordCount === 0, keptMs * 1.1);
  });

  it('was applied in some of these cases, and not in others', () => {
    assert.ok((outcomes.get('unknown: done') ?? 0) > 0, JSON.stringify([...outcomes]));
    assert.ok((outcomes.get('unknown: not done') ?? 0) > 0, JSON.stringify([...outcomes]));
    assert.ok((outcomes.get('ok: done') ?? 0) > 0, JSON.stringify([...outcomes]));
  });

  async function play({ calls, victim, others }: Casting, moment: Moment, strike: Strike): Promise<void> {
    const { world } = theatre;
    const { scheduler } = world;
    await theatre.until('each leads its own', () => theatre.isCast, CAST_MS);
    const machine = theatre.machine(victim);
    const survivor = victim === 2 ? 3 : 2;
    const before = await values(survivor);
    let isStruck = false;
    theatre.arm(moment, others, () => {
      isStruck = true;
      if (strike === 'kill') world.kill(machine);
      else if (strike === 'powerOff') world.powerOff(machine);
      else {
        machine.boot?.pause();
        scheduler.after(PAUSE_MS, () => machine.boot?.resume());
      }
    });
    const asked = theatre.ask(1, ['MULTI'], ...calls, ['EXEC']);
    await theatre.until('the moment comes', () => isStruck, GRACE_MS);
    // A plain write to each key, by clients of a surviving node.
    const plain = KEYS.map((key) => theatre.ask(survivor, ['INCR', key]));
    for (const { kind } of await theatre.answered(plain, LOCKS_GONE_MS)) assert.equal(kind, 'ok');
    const [told] = await theatre.answered([asked], GRACE_MS);
    assert.ok(told !== undefined);
    await theatre.until('nothing is left', () => theatre.leftovers.length === 0, SETTLED_MS);
    const now = await values(survivor);
    const written = calls.filter(([name]) => name === 'INCR').map(([, key = '']) => KEYS.indexOf(key));
    const gained = now.map((value, i) => value - (before[i] ?? 0) - 1);
    const isDone = gained[written[0] ?? 0] === 1;
    const whole = KEYS.map((_, i) => (isDone && written.includes(i) ? 1 : 0));
    assert.deepEqual(gained, whole, `all or nothing: ${told.kind}`);
    if (told.kind === 'ok') assert.ok(isDone, 'what was acknowledged is done');
    if (told.kind === 'failed') assert.ok(!isDone, `what was refused is not done: ${told.error}`);
    if (victim !== 1) assert.equal(told.kind, 'ok', told.kind === 'ok' ? '' : told.error);
    const name = `${told.kind}: ${isDone ? 'done' : 'not done'}`;
    outcomes.set(name, (outcomes.get(name) ?? 0) + 1);
    if (machine.boot === null) world.start(machine);
    await theatre.until('it is back', () => theatre.isReady, GRACE_MS);
    assert.deepEqual(await values(victim), now, 'seen from the node that was struck');
  }

  async function values(node: number): Promise<readonly number[]> {
    const [outcome] = await theatre.answered([theatre.ask(node, ['MGET', ...KEYS])], GRACE_MS);
    assert.ok(outcome?.kind === 'ok' && Array.isArray(outcome.reply));
    return outcome.reply.map(Number);
  }
});
