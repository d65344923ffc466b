/** The rules by which a leader follows a coordinator. Node 2 leads partition 1, whose preferred leader is node 1. */
import { strict as assert } from 'node:assert';
import { Colocation, type ColocationHost } from '../../src/cluster/members/colocation.ts';
import { encodeAs, kindNamed } from './all-messages.ts';
import { LinkDouble } from './link-double.ts';

const ROUND_MS = 500;
const SELF = 2;

interface Load {
  /** Contended transactions per second, by coordinator. */
  readonly contended?: Readonly<Record<number, number>>;
  readonly requestsPerSecond?: number;
}

class Scene {
  readonly link = new LinkDouble();
  readonly values = { 'colocate-load': 20, 'balance-interval': 10_000 };
  readonly list: Record<string, unknown> = {};
  readonly participants: { isInteractive: boolean }[] = [];
  replicas = [1, 2, 3];
  leader = SELF;
  readonly #sample = { totalCount: 0 };
  readonly #colocation: Colocation;
  #nowMs = 0;
  #own = new Map<number, number>();

  constructor() {
    const leadership = { leaderState: { locks: { participants: this.participants } } };
    this.#colocation = new Colocation({
      node: SELF,
      clock: { monotonicMs: () => this.#nowMs },
      settings: { values: this.values },
      topology: { list: this.list },
      messenger: this.link.messenger,
      replicas: new Map([[1, { group: 1, isServing: true, requests: { sample: this.#sample }, leadership }]]),
      takeContended: () => this.#own,
      leaderOf: () => this.leader,
    } as unknown as ColocationHost);
    this.link.messenger.linkUp(1);
    this.run(ROUND_MS);
  }

  /** Returns the node that should lead afterwards. */
  run(ms: number, { contended = {}, requestsPerSecond = 0 }: Load = {}): number | null {
    for (let passedMs = 0; passedMs < ms; passedMs += ROUND_MS) {
      this.#nowMs += ROUND_MS;
      this.#sample.totalCount += (requestsPerSecond * ROUND_MS) / 1_000;
      this.#own = new Map();
      for (const [node, perSecond] of Object.entries(contended)) {
        const report = encodeAs('contendedRate', { group: 1, perSecond });
        if (Number(node) === SELF) this.#own.set(1, (perSecond * ROUND_MS) / 1_000);
        else this.link.messenger.received(Number(node), kindNamed('contendedRate'), report);
      }
      this.#colocation.tick();
    }
    return this.#colocation.leaderFor({ id: 1, firstSlot: 0, lastSlot: 0, replicas: this.replicas });
  }
}

const FROM_3: Load = { contended: { 3: 100 }, requestsPerSecond: 300 };
const OWN: Load = { contended: { [SELF]: 100 }, requestsPerSecond: 300 };

describe('colocation of leaders', () => {
  it('follows a coordinator after a second, but not for short bursts', () => {
    const scene = new Scene();
    for (let i = 0; i < 5; i++) {
      assert.equal(scene.run(ROUND_MS, FROM_3), null);
      assert.equal(scene.run(2_000, { requestsPerSecond: 1_000 }), null);
    }
    assert.equal(scene.run(1_500, FROM_3), 3);
  });

  const weak: Record<string, Load> = {
    'few transactions': { contended: { 3: 19 } },
    'mostly other requests': { contended: { 3: 100 }, requestsPerSecond: 500 },
    'two similar coordinators': { contended: { 1: 80, 3: 100 } },
  };
  for (const [name, load] of Object.entries(weak)) {
    it(`does not follow with ${name}`, () => assert.equal(new Scene().run(10_000, load), null));
  }

  const obstacles: Record<string, (scene: Scene) => unknown> = {
    'the setting is 0': ({ values }) => Object.assign(values, { 'colocate-load': 0 }),
    'the balancer is off': ({ values }) => Object.assign(values, { 'balance-interval': 0 }),
    'the balancer is paused': ({ list }) => Object.assign(list, { isPaused: true }),
    'the partition is pinned': ({ list }) => Object.assign(list, { pinned: [1] }),
    'the partition is being merged': ({ list }) => Object.assign(list, { merging: { left: 2, right: 1 } }),
    'the coordinator is to have no replica': (scene) => Object.assign(scene, { replicas: [1, 4, 5] }),
  };
  for (const [name, arrange] of Object.entries(obstacles)) {
    it(`neither follows nor stays if ${name}`, () => {
      for (const load of [FROM_3, OWN]) {
        const scene = new Scene();
        assert.notEqual(scene.run(2_000, load), null);
        arrange(scene);
        assert.equal(scene.run(ROUND_MS, load), null);
      }
    });
  }

  it('reports to the leader only if there are transactions', () => {
    const scene = Object.assign(new Scene(), { leader: 1 });
    scene.run(5_000, { requestsPerSecond: 1_000 });
    scene.run(ROUND_MS, OWN);
    const payload = encodeAs('contendedRate', { group: 1, perSecond: 100 });
    assert.deepEqual(scene.link.sent, [{ to: 1, kind: kindNamed('contendedRate'), payload }]);
  });

  it('stays under a load that would not have moved it', () => {
    const scene = new Scene();
    scene.run(2_000, OWN);
    assert.equal(scene.run(120_000, { contended: { [SELF]: 6 } }), SELF);
    assert.equal(scene.run(120_000, { ...OWN, requestsPerSecond: 1_500 }), SELF);
  });

  it('returns a minute after the transactions, or after three seconds in which other requests dominate', () => {
    const scene = new Scene();
    scene.run(2_000, OWN);
    assert.equal(scene.run(59_500), SELF);
    assert.equal(scene.run(ROUND_MS), null);
    scene.run(2_000, OWN);
    assert.equal(scene.run(2_500, { ...OWN, requestsPerSecond: 2_000 }), SELF);
    assert.equal(scene.run(ROUND_MS, { ...OWN, requestsPerSecond: 2_000 }), null);
  });

  it('does not move in either direction while an interactive transaction holds locks', () => {
    const scene = new Scene();
    scene.participants.push({ isInteractive: true });
    assert.equal(scene.run(5_000, FROM_3), null);
    scene.run(2_000, OWN);
    assert.equal(scene.run(90_000, { requestsPerSecond: 2_000 }), SELF);
    scene.participants.pop();
    assert.equal(scene.run(ROUND_MS), null);
  });
});
