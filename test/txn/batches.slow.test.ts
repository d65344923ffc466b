/** Requests that contend for keys at one node share a two-phase commit. A key's first character is its partition. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { defineCommand } from '../../src/commands/framework/define.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { lockSpec, releaseSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { LOCK_REQUEST, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import { uncertain } from '../../src/resp/errors.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { MEMBERS_MAX, QUEUE_WAIT_MS } from '../../src/txn/batch/limits.ts';
import type { Request } from '../../src/txn/host.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { addSpecs, Partitions, type SentStep, shown } from './partitions.ts';
import { CONFLICT } from '../../src/txn/step-replies.ts';

type Calls = readonly (readonly string[])[];

const OTHER = { node: 9, epoch: 1, counter: 1 };
const COUNTS: Calls = [
  ['INCR', '1a'],
  ['INCR', '2b'],
];
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const elements = (count: number, prefix = 'e'): readonly string[] => times(count, (i) => `${prefix}${i}`);
const bulk = (text: string): string => `$${text.length} ${text}`;

/** Stands in for PUBLISH, which belongs to the server. */
const announce = defineCommand({
  name: 'ANNOUNCE',
  group: 'pubsub',
  since: '0.1.0',
  summary: 'Publishes a message.',
  complexity: 'O(1)',
  flags: ['fast'],
  args: [{ name: 'message', type: 'string' }],
  run: (view, args): Reply => {
    view.publish({ channel: Buffer.from('news'), payload: args.bytes(), isSharded: false });
    return 0;
  },
});

describe('a batch of transactions', () => {
  let world: Partitions;

  before(async () => {
    const host = await createTestHost();
    addSpecs([announce]);
    addSpecs(
      createScriptCommands({ host, bodyOf: () => undefined, commandOf: (name) => dataCommandsByName.get(name) }),
    );
  });

  beforeEach(async () => {
    world = await Partitions.create();
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  const count = (pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;

  async function repliesOf(started: readonly Promise<Reply>[]): Promise<readonly string[]> {
    const replies: string[] = [];
    for (const reply of started) replies.push(await world.settled(reply));
    return replies;
  }

  /** Starts the requests at once. The first runs by itself, and the others wait for it. */
  function together(...requests: readonly (Calls | Request)[]): Promise<readonly string[]> {
    return repliesOf(requests.map((one) => ('mark' in one ? world.coordinator.run(one) : world.start(...one))));
  }

  function otherLocks(key: string): Promise<string> {
    const keys = [{ namespace: 0, key, mode: 'write' as const }];
    const payload = encode(LOCK_REQUEST, { id: OTHER, waits: false, isConfirmed: false, leaseMs: 60_000, keys });
    return world.settled(world.submit(world.groupOf(key), [lockSpec.name, payload.toString('latin1')]));
  }

  function otherReleases(group: number): Promise<string> {
    return world.settled(world.submit(group, [releaseSpec.name, encode(TRANSACTION_IDS, [OTHER]).toString('latin1')]));
  }

  it('commits the requests that have waited together, in their order, each with its own reply and mark', async () => {
    const requests = times(20, () => world.request({ calls: COUNTS }));
    assert.deepEqual(
      await together(...requests),
      times(20, (i) => `*2 :${i + 1} :${i + 1}`),
    );
    assert.equal(count(/COMMIT/), 2);
    assert.equal(world.stats.committed, 20);
    assert.ok(requests.every(({ mark }) => mark.group === 1 && mark.index > 0));
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });

  it('waits for the next requests of both clients that have shared a commit', async () => {
    world.interfere = ({ line, run }) =>
      line.includes('COMMIT') ? world.pass(QUEUE_WAIT_MS - 1).then(run) : undefined;
    await together(COUNTS, COUNTS, COUNTS);
    world.lines.length = 0;
    await together(COUNTS, COUNTS);
    assert.equal(count(/COMMIT/), 1);
  });

  it('lets the event loop continue between its members', async () => {
    const started = times(4, () => world.start(['RENAMENX', '1a', '2b']));
    Object.assign(world.clock, { isPauseDue: () => true });
    await repliesOf(started);
    assert.ok(world.nowMs > 0);
  });

  it('limits the size of a batch', async () => {
    await together(...times(MEMBERS_MAX + 2, () => COUNTS));
    assert.equal(count(/COMMIT/), 3);
  });

  it('does not measure a TTL from a lock that was granted before the request arrived', async () => {
    const late: Promise<Reply>[] = [];
    const delayed = async ({ run }: SentStep): Promise<Reply> => {
      const granted = await run();
      await world.pass(50);
      late.push(world.start(['SET', '1a', 'x', 'PX', '1000'], ['INCR', '2b']));
      return granted;
    };
    world.interfere = (step) => (step.line === '2 LOCK b' && late.length === 0 ? delayed(step) : undefined);
    await together(COUNTS, COUNTS);
    assert.deepEqual([await repliesOf(late), count(/COMMIT/)], [['*2 +OK :3'], 2]);
    assert.equal(await world.ask('PTTL', '1a'), `:${1_050 - world.nowMs}`);
  });

  it('fails a WATCH on a key that an earlier member has changed, and keeps errors to their member', async () => {
    const version = Number(/:(\d+)/.exec(await world.ask('%WATCH', '3w'))?.[1]);
    const watched = [{ database: 0, key: Buffer.from('3w'), version }];
    const watching = (): Request => world.request({ calls: [...COUNTS, ['SET', '3w', 'x']], watched });
    const replies = await together(COUNTS, watching(), watching(), [['SMOVE', '1a', '2b', 'm']], COUNTS);
    assert.deepEqual(replies.with(3, replies[3]?.slice(0, 10) ?? ''), [
      '*2 :1 :1',
      '*3 :2 :2 +OK',
      '*-1',
      '-WRONGTYPE',
      '*2 :3 :3',
    ]);
    assert.equal(count(/COMMIT/), 2);
  });

  it('publishes the messages of each member once, although the batch is retried', async () => {
    let commits = 0;
    world.interfere = ({ line }) =>
      line.includes('COMMIT') && ++commits === 2 ? new ErrorReply('TRYAGAIN later') : undefined;
    await together(...times(3, (i): Calls => [...COUNTS, ['ANNOUNCE', `${i}`]]));
    assert.deepEqual([world.published, commits], [['0', '1', '2'], 3]);
  });

  it('tells writers of an unknown outcome, and evaluates again a member that has only seen their changes', async () => {
    let commits = 0;
    world.interfere = ({ line }) => (line.includes('COMMIT') && ++commits === 2 ? uncertain('lost') : undefined);
    const sets: Calls = [['MSETNX', '1a', '7', '2c', '7']];
    const adds: Calls = [['MSETNX', '1d', '1', '2b', '1']];
    const deletes: Calls = [['DEL', '1a', '2b']];
    const replies = await together(COUNTS, deletes, adds, [['RENAMENX', '1d', '2b']], sets);
    assert.deepEqual(
      replies.map((reply) => reply.split(' ').slice(0, 3).join(' ')),
      ['*2 :1 :1', '-UNCERTAIN lost', '-UNCERTAIN lost', '-ERR no such', '-UNCERTAIN lost'],
    );
  });

  it('fails only the member whose partition refuses the commit', async () => {
    world.interfere = ({ line }) => (line.startsWith('3 PREPARE') ? new ErrorReply('OOM no space') : undefined);
    const replies = await together(COUNTS, COUNTS, [...COUNTS, ['INCR', '3c']], COUNTS);
    assert.equal(replies[2], '-OOM no space');
    assert.equal(await world.run(['MGET', '1a', '2b', '3c']), '*3 $1 3 $1 3 $-1');
  });

  it('does not hold up a request behind an attempt that waits for another key', async () => {
    await otherLocks('1c');
    const stuck = world.start(['INCR', '1c'], ['INCR', '2b']);
    await world.settle();
    assert.equal(await world.run(...COUNTS), '*2 :1 :1');
    assert.equal(await world.run(['INCR', '1a'], ['INCRBY', '2b', '0']), '*2 :2 :1');
    assert.ok(world.nowMs <= QUEUE_WAIT_MS);
    await otherReleases(1);
    assert.equal(await world.settled(stuck), '*2 :1 :2');
  });

  it('does not fail a member because of a locked key that only another one needs', async () => {
    await otherLocks('1c');
    const [first, stuck, free] = [COUNTS, [['INCR', '1c'], ...COUNTS.slice(1)], COUNTS].map((calls) =>
      world.start(...calls),
    );
    assert.ok(first !== undefined && stuck !== undefined && free !== undefined);
    assert.deepEqual(await repliesOf([first, free]), ['*2 :1 :1', '*2 :2 :2']);
    assert.ok(world.nowMs < world.commandTimeoutMs / 2);
    await otherReleases(1);
    assert.equal(await world.settled(stuck), '*2 :1 :3');
  });

  it('stays together while it gets its locks slowly, one partition after the other', async () => {
    const delayMs = 0.2 * world.commandTimeoutMs;
    const first = world.start(...COUNTS);
    const started = ['3c', '3d'].map((key) => world.start(...COUNTS, ['INCR', key]));
    world.interfere = ({ line, run }) => {
      if (line.startsWith('3 LOCK ')) return CONFLICT;
      return line.includes('LOCK-WAIT') ? new Promise((resolve) => world.after(delayMs, resolve)).then(run) : undefined;
    };
    assert.deepEqual(await repliesOf([first, ...started]), ['*2 :1 :1', '*3 :2 :2 :1', '*3 :3 :3 :1']);
    assert.deepEqual([count(/LOCK-WAIT/), count(/COMMIT/)], [3, 2]);
  });

  it('has time for another attempt after a first one that was long but made progress', async () => {
    const slow = new Set(['1 LOCK a', '2 PREPARE read b write b']);
    world.interfere = async ({ line, run }) => {
      if (!slow.delete(line)) return run();
      await world.pass(0.6 * world.commandTimeoutMs);
      return line.includes('LOCK') ? run() : new ErrorReply('TRYAGAIN later');
    };
    const script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', '2b')";
    assert.deepEqual([await world.run(['EVAL', script, '1', '1a']), slow.size], [':1', 0]);
  });

  describe('over slow links', () => {
    const STEP_MS = 150;

    beforeEach(() => {
      world.interfere = async ({ run }) => {
        await new Promise<void>((resolve) => world.after(STEP_MS, resolve));
        return run();
      };
    });

    async function pass(ms: number): Promise<void> {
      for (let left = ms; left > 0; left -= 50) {
        await world.settle();
        await world.pass(50);
      }
    }

    it('answers a request within three commits', async () => {
      const commitsMeanwhile: number[] = [];
      const started: Promise<Reply>[] = [];
      for (let i = 0; i < 30; i++) {
        const before = count(/COMMIT/);
        const reply = world.start(['INCR', '2b'], ['INCR', i % 2 === 0 ? '1a' : '3c']);
        started.push(reply.finally(() => commitsMeanwhile.push(count(/COMMIT/) - before)));
        await pass(STEP_MS);
      }
      await pass(world.commandTimeoutMs);
      const replies = await repliesOf(started);
      assert.deepEqual(
        replies.filter((reply) => !reply.startsWith('*2')),
        [],
      );
      assert.ok(Math.max(...commitsMeanwhile) <= 3, commitsMeanwhile.join(' '));
    });

    it('keeps requests together that have little time left, and commits them once they have their locks', async () => {
      await otherLocks('1a');
      const started = times(10, () => world.start(...COUNTS));
      await pass(world.commandTimeoutMs - 3 * STEP_MS);
      await otherReleases(1);
      await pass(6 * STEP_MS);
      assert.equal((await repliesOf(started)).at(-1), '*2 :10 :10');
      assert.equal(count(/COMMIT/), 1);
    });

    it('keeps a batch together when the time of its oldest member is up', async () => {
      await otherLocks('1a');
      const first = world.start(...COUNTS);
      const old = world.coordinator.run(world.request({ calls: COUNTS, deadlineMs: world.nowMs + 1_000 }));
      const young = times(5, () => world.start(...COUNTS));
      await pass(2_000);
      await otherReleases(1);
      await pass(10 * STEP_MS);
      assert.match(await world.settled(old), /^-TRYAGAIN/);
      assert.equal((await repliesOf([first, ...young])).at(-1), '*2 :6 :6');
      assert.equal(count(/COMMIT/), 1);
    });
  });

  it('shows a script the committed revision of a key that an earlier member has changed', async () => {
    const script = "redis.call('INCR', KEYS[2]) return redis.call('KAHUNA.GET', KEYS[1])";
    const [, , reply] = await together(COUNTS, COUNTS, [['EVAL', script, '2', '1a', '2b']]);
    assert.equal(reply, await world.ask('KAHUNA.GET', '1a'));
  });

  it('gives each value of a string its own commit while history is kept before cluster version 6', async () => {
    world.keepsHistory = true;
    world.hasFeature = (feature) => feature !== 'revisionOrder';
    await together(...times(4, () => COUNTS));
    assert.equal(count(/COMMIT/), 4);
    await together(
      ...times(
        4,
        (): Calls => [
          ['SADD', '1s', 'm'],
          ['RPUSH', '2l', 'e'],
        ],
      ),
    );
    assert.equal(count(/COMMIT/), 6);
  });

  it('lets other members pass those that wait for a revision of their own', async () => {
    world.keepsHistory = true;
    world.hasFeature = (feature) => feature !== 'revisionOrder';
    const push: Calls = [
      ['RPUSH', '1l', 'e'],
      ['RPUSH', '2l', 'e'],
    ];
    const counted: Calls = [['INCR', '1a'], ...push];
    const replies = await together(push, counted, counted, push);
    assert.deepEqual(replies, ['*2 :1 :1', '*3 :1 :2 :2', '*3 :2 :4 :4', '*2 :3 :3']);
  });

  describe('with large collections', () => {
    it('pushes to one of them without a remote call', async () => {
      await world.ask('RPUSH', '2l', ...elements(200));
      const push = (i: number): Calls => [
        ['RPUSH', '2l', `j${i}`],
        ['SADD', '1s', 'm'],
        ['LSET', '2l', '999', 'x'],
      ];
      const replies = await together(...times(30, push));
      assert.deepEqual(
        replies,
        times(30, (i) => `*3 :${201 + i} :${Number(i === 0)} -ERR index out of range`),
      );
      assert.equal(count(/CALL|PARTS/), 0);
      assert.equal(await world.ask('LRANGE', '2l', '200', '-1'), `*30 ${elements(30, 'j').map(bulk).join(' ')}`);
    });

    it('moves elements between two of them in one round', async () => {
      await world.ask('RPUSH', '1from', ...elements(200));
      await world.ask('RPUSH', '2to', ...elements(200, 'old'));
      const moved = elements(30).map(bulk);
      assert.deepEqual(await together(...times(30, () => [['LMOVE', '1from', '2to', 'LEFT', 'RIGHT']])), moved);
      assert.deepEqual([count(/^1 (CALL|PARTS)/), count(/^2 (CALL|PARTS)/)], [1 + 1, 0]);
      assert.equal(await world.ask('LRANGE', '2to', '200', '-1'), `*30 ${moved.join(' ')}`);
      assert.equal(await world.ask('LLEN', '1from'), ':170');
    });

    it('answers as one request after the other would, also if the list runs empty or is read meanwhile', async () => {
      const kinds: readonly Calls[] = [
        [['LMOVE', '1from', '2to', 'LEFT', 'RIGHT']],
        [
          ['LPOP', '1from', '30'],
          ['INCR', '2n'],
        ],
        [['LMOVE', '2to', '1from', 'LEFT', 'RIGHT']],
        [
          ['EXISTS', '1from'],
          ['INCR', '2n'],
        ],
        [['LMOVE', '1from', '2n', 'LEFT', 'RIGHT']],
        [
          ['LLEN', '1from'],
          ['RPUSH', '2to', 'new'],
        ],
      ];
      for (let round = 0; round < 6; round++) {
        const requests = times(40, () => kinds[world.random.u32() % (round < 2 ? 2 : kinds.length)] ?? []);
        const outcomes: (readonly string[])[] = [];
        for (const isTogether of [true, false]) {
          await world.run(['DEL', '1from', '2to', '2n']);
          await world.ask('RPUSH', '1from', ...elements(150));
          await world.ask('RPUSH', '2to', ...elements(150, 'old'));
          const replies = isTogether ? [...(await together(...requests))] : [];
          if (!isTogether) for (const calls of requests) replies.push(await world.run(...calls));
          for (const key of ['1from', '2to']) replies.push(await world.ask('LRANGE', key, '0', '-1'));
          outcomes.push(replies);
        }
        assert.deepEqual(outcomes[0], outcomes[1]);
      }
    });
  });

  describe('of blocked moves', () => {
    async function block(length: number): Promise<readonly string[]> {
      const replies = times(length, () => '(waits)');
      for (let i = 0; i < length; i++) {
        const calls = [['BLMOVE', '1from', '2to', 'LEFT', 'RIGHT', '0']];
        void world.coordinator.run(world.request({ calls, deadlineMs: Number.POSITIVE_INFINITY })).then((reply) => {
          replies[i] = shown(reply);
        });
        await world.settle();
        await world.pass(1);
      }
      world.lines.length = 0;
      return replies;
    }

    it('serves as many as there are elements, oldest first, and leaves the others alone', async () => {
      const replies = await block(8);
      await world.ask('RPUSH', '1from', ...elements(5));
      assert.deepEqual(replies, [...elements(5).map(bulk), ...times(3, () => '(waits)')]);
      await world.ask('RPUSH', '1from', 'x');
      assert.deepEqual(replies.slice(5), ['$1 x', '(waits)', '(waits)']);
      assert.equal(count(/withdrawn/), 0);
    });

    it('leaves workers the time to acknowledge their jobs before the next batch starts', async () => {
      const move = (): Promise<Reply> => world.start(['BLMOVE', '1from', '2to', 'LEFT', 'RIGHT', '0']);
      await world.ask('RPUSH', '1from', ...elements(20));
      world.interfere = ({ line, run }) =>
        line.includes('COMMIT') ? world.pass(QUEUE_WAIT_MS - 1).then(run) : undefined;
      await repliesOf(times(7, move));
      world.lines.length = 0;
      void times(5, move);
      await world.pass(QUEUE_WAIT_MS - 1);
      await world.settle();
      assert.equal(count(/COMMIT/), 0);
      await world.pass(1);
      await world.settle();
      assert.equal(count(/COMMIT/), 1);
    });

    it('does not serve one whose client has gone', async () => {
      const replies = await block(3);
      [...world.waiting.values()][1]?.('gone');
      await world.ask('RPUSH', '1from', ...elements(3));
      assert.deepEqual([replies, await world.ask('LLEN', '1from')], [['$2 e0', '$-1', '$2 e1'], ':1']);
    });
  });
});
