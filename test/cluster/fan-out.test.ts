/**
 * Commands without keys over several partitions: sent to all of them, or to the one that a cursor points to, or
 * refused.
 */
import { strict as assert } from 'node:assert';
import { type Work, WriteMark } from '../../src/cluster/work.ts';
import { fanOut, type FanOutHost } from '../../src/cluster/requests/fan-out.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { cursorAtSlot } from '../../src/partition/records/scanner.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply, ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { topologyWith } from './routers.ts';

function spec(name: string): DataCommand {
  for (const one of dataCommands) for (const found of [one, ...one.subcommands]) if (found.name === name) return found;
  throw new Error(`no command ${name}`);
}

interface Asked {
  readonly group: number;
  readonly work: Work;
}

/** Four partitions of 4096 slots. */
const TOPOLOGY = topologyWith(['a'], 4);

function bench(
  argv: readonly string[],
  name = argv[0] ?? '',
  random = new SeededRandom(1),
  own: readonly number[] | null = null,
): { asked: Asked[]; replies: Reply[]; isHandled: boolean } {
  const asked: Asked[] = [];
  const replies: Reply[] = [];
  const host: FanOutHost = {
    topology: TOPOLOGY,
    router: { submitToGroup: (group, work) => asked.push({ group, work }) },
    transactions: {
      submit: () => replies.push('flushed'),
      runInOrder: (work, run) => void run().then(work.complete),
    },
    random,
  };
  const work = workOf([{ name, argv }], (reply) => replies.push(reply));
  const partitions = own?.map((id) => ({
    id,
    firstSlot: (id - 1) * 4096,
    lastSlot: id * 4096 - 1,
    replicas: [1],
    leader: 1,
    term: 1,
  }));
  const call = work.transaction?.calls[0] ?? null;
  const isHandled = fanOut({ ...work, call, transaction: null, partitions: partitions ?? null }, host);
  return { asked, replies, isHandled };
}

function workOf(calls: readonly { name: string; argv: readonly string[] }[], complete: (reply: Reply) => void): Work {
  return {
    call: null,
    transaction: {
      calls: calls.map(({ name, argv }) => ({
        command: spec(name),
        argv: argv.map((word) => Buffer.from(word)),
        database: 0,
      })),
      watched: [],
    },
    protocol: 2,
    deadlineMs: 9,
    isNoTouch: false,
    mark: new WriteMark(),
    complete,
  };
}

function at(slot: number): string {
  return String(cursorAtSlot(slot));
}

/** Gives the partitions that are asked these replies, in order. Returns what each was asked, and the client's reply. */
async function scanned({ asked, replies }: ReturnType<typeof bench>, ...pages: readonly Reply[]): Promise<unknown[]> {
  for (const [i, page] of pages.entries()) {
    asked[i]?.work.complete(new EncodedReply(encodeReply(page, 2)));
    await drainPromises();
  }
  return [...asked.map(({ group, work }) => `${group}: ${work.call?.argv.join(' ')}`), ...replies];
}

function textOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : 'no error';
}

describe('fan-out', () => {
  it('adds up, joins, and picks answers in any order and form', async () => {
    const size = bench(['DBSIZE']);
    for (const i of [2, 0, 3, 1]) size.asked[i]?.work.complete(i % 2 === 0 ? i : new EncodedReply(encodeReply(i, 2)));
    await drainPromises();
    assert.deepEqual([size.asked.map(({ group }) => group), size.replies], [[1, 2, 3, 4], [6]]);
    const keys = bench(['KEYS', '*']);
    keys.asked.forEach(({ work }, i) => {
      work.complete(new EncodedReply(encodeReply(i === 1 ? [] : [`k${i}`], 2)));
    });
    await drainPromises();
    assert.deepEqual(keys.replies, [['k0', 'k2', 'k3']]);
    const some = bench(['RANDOMKEY']);
    some.asked.forEach(({ work }, i) => {
      work.complete(i === 2 ? 'k' : null);
    });
    await drainPromises();
    assert.deepEqual(some.replies, ['k']);
  });

  it('asks only the partitions that the client wants to hear of', async () => {
    const size = bench(['DBSIZE'], 'DBSIZE', new SeededRandom(1), [2, 4]);
    for (const { work } of size.asked) work.complete(5);
    await drainPromises();
    assert.deepEqual([size.asked.map(({ group }) => group), size.replies], [[2, 4], [10]]);
    const none = (...argv: readonly string[]): Reply[] => bench(argv, argv[0], new SeededRandom(1), []).replies;
    const replies = [none('DBSIZE'), none('KEYS', '*'), none('RANDOMKEY'), none('SCAN', '0')];
    await drainPromises();
    assert.deepEqual(replies, [[0], [[]], [null], [['0', []]]]);
  });

  it('leads a scan through those partitions alone', async () => {
    const scan = (cursor: string, own = [2, 4]) => bench(['SCAN', cursor, 'COUNT', '1'], 'SCAN', undefined, own);
    const asked = (group: number, slot: number): string => `${group}: SCAN ${at(slot)} COUNT 1`;
    assert.deepEqual(await scanned(scan('0'), [at(5000), ['k']]), [asked(2, 4096), [at(5000), ['k']]]);
    assert.deepEqual(await scanned(scan(at(5000)), [at(8192), ['k']]), [asked(2, 5000), [at(12_288), ['k']]]);
    assert.deepEqual(await scanned(scan(at(12_288)), ['0', ['k']]), [asked(4, 12_288), ['0', ['k']]]);
    assert.deepEqual(await scanned(scan(at(5000), [2]), [at(8192), ['k']]), [asked(2, 5000), ['0', ['k']]]);
    assert.deepEqual(await scanned(scan('0'), [at(8192), []], ['0', []]), [
      asked(2, 4096),
      asked(4, 12_288),
      ['0', []],
    ]);
    const refusal = new ErrorReply('ERR invalid cursor');
    assert.deepEqual(await scanned(scan('x', [2]), refusal), ['2: SCAN x COUNT 1', refusal]);
  });

  it('fills a page from the following partitions', async () => {
    const locks = bench(['KAHUNA.LOCK', 'LIST', '0', 'MATCH', 'count'], 'KAHUNA.LOCK|LIST');
    assert.deepEqual(await scanned(locks, [at(4096), ['a']], [at(8192), []], [at(12_288), ['b']], ['0', ['c']]), [
      '1: KAHUNA.LOCK LIST 0 MATCH count',
      `2: KAHUNA.LOCK LIST ${at(4096)} COUNT 9 MATCH count`,
      `3: KAHUNA.LOCK LIST ${at(8192)} COUNT 9 MATCH count`,
      `4: KAHUNA.LOCK LIST ${at(12_288)} COUNT 8 MATCH count`,
      ['0', ['a', 'b', 'c']],
    ]);
  });

  it('ends a page when it is full, when a partition has more keys, and before a partition that fails', async () => {
    const after = async (second: Reply): Promise<unknown[]> =>
      (await scanned(bench(['SCAN', '0', 'count', '2']), [at(4096), ['a']], second)).slice(1);
    const asked = `2: SCAN ${at(4096)} COUNT 1`;
    assert.deepEqual(await after([at(8192), ['b']]), [asked, [at(8192), ['a', 'b']]]);
    assert.deepEqual(await after([at(5000), []]), [asked, [at(5000), ['a']]]);
    assert.deepEqual(await after(new ErrorReply('TRYAGAIN')), [asked, [at(4096), ['a']]]);
  });

  it('may answer RANDOMKEY with a key of any partition', async () => {
    const random = new SeededRandom(1);
    const seen = new Set<Reply>();
    for (let i = 0; i < 100; i++) {
      const { asked, replies } = bench(['RANDOMKEY'], 'RANDOMKEY', random);
      asked.forEach(({ work }, at) => {
        work.complete(at === 1 ? null : `k${at}`);
      });
      await drainPromises();
      seen.add(replies[0] ?? null);
    }
    assert.deepEqual([...seen].sort(), ['k0', 'k2', 'k3']);
  });

  it('answers with the error if one partition fails, and only once all have answered', async () => {
    const { asked, replies } = bench(['DBSIZE']);
    const error = new ErrorReply('TRYAGAIN');
    asked[1]?.work.complete(new EncodedReply(encodeReply(error, 2)));
    await drainPromises();
    assert.deepEqual(replies, []);
    for (const i of [0, 2, 3]) asked[i]?.work.complete(1);
    await drainPromises();
    assert.deepEqual(replies.map(textOf), ['TRYAGAIN']);
  });

  it('answers with an error if the answer of a partition is malformed', async () => {
    for (const text of ['', ':', '?', ':1\r\n:2\r\n']) {
      const { asked, replies } = bench(['DBSIZE']);
      asked.forEach(({ work }, i) => {
        work.complete(i === 1 ? new EncodedReply(Buffer.from(text)) : i);
      });
      await drainPromises();
      assert.deepEqual(replies.map(textOf), ['UNCERTAIN what another node answered cannot be read'], text);
    }
  });

  it('asks the partition at which the cursor stands', () => {
    const groupOf = (argv: readonly string[], name?: string): number | undefined => bench(argv, name).asked[0]?.group;
    assert.equal(groupOf(['SCAN', '0']), 1);
    assert.equal(groupOf(['SCAN', at(4096)]), 2);
    assert.equal(groupOf(['KAHUNA.LOCK', 'LIST', at(16_383)], 'KAHUNA.LOCK|LIST'), 4);
    assert.equal(groupOf(['SCAN', '18446744073709551615']), 4);
    assert.equal(groupOf(['SCAN', 'no cursor']), 1);
  });

  it('runs flushes atomically, and also a transaction with a command about all keys', () => {
    for (const name of ['FLUSHALL', 'FLUSHDB']) {
      const { asked, replies } = bench([name]);
      assert.deepEqual([asked, replies], [[], ['flushed']]);
    }
    const replies: Reply[] = [];
    const work = workOf(
      [
        { name: 'SET', argv: ['SET', 'k', 'v'] },
        { name: 'DBSIZE', argv: ['DBSIZE'] },
      ],
      (reply) => replies.push(reply),
    );
    assert.ok(
      fanOut(work, {
        topology: TOPOLOGY,
        router: { submitToGroup: () => assert.fail() },
        transactions: {
          submit: () => replies.push('over all'),
          runInOrder: () => assert.fail(),
        },
        random: new SeededRandom(1),
      }),
    );
    assert.deepEqual(replies, ['over all']);
  });

  it('leaves everything else alone', () => {
    assert.equal(bench(['GET', 'k']).isHandled, false);
    const work = workOf([{ name: 'SET', argv: ['SET', 'k', 'v'] }], () => assert.fail());
    assert.equal(
      fanOut(work, {
        topology: TOPOLOGY,
        router: { submitToGroup: () => assert.fail() },
        transactions: {
          submit: () => assert.fail(),
          runInOrder: () => assert.fail(),
        },
        random: new SeededRandom(1),
      }),
      false,
    );
  });
});
