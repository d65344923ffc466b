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
    transactions: { changeAllPartitions: () => replies.push('flushed'), submitOverAll: () => assert.fail() },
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

function textOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : 'no error';
}

describe('fan-out', () => {
  it('adds up, joins, and picks answers in any order and form', () => {
    const size = bench(['DBSIZE']);
    for (const i of [2, 0, 3, 1]) size.asked[i]?.work.complete(i % 2 === 0 ? i : new EncodedReply(encodeReply(i, 2)));
    assert.deepEqual([size.asked.map(({ group }) => group), size.replies], [[1, 2, 3, 4], [6]]);
    const keys = bench(['KEYS', '*']);
    keys.asked.forEach(({ work }, i) => {
      work.complete(new EncodedReply(encodeReply(i === 1 ? [] : [`k${i}`], 2)));
    });
    assert.deepEqual(keys.replies, [['k0', 'k2', 'k3']]);
    const some = bench(['RANDOMKEY']);
    some.asked.forEach(({ work }, i) => {
      work.complete(i === 2 ? 'k' : null);
    });
    assert.deepEqual(some.replies, ['k']);
  });

  it('asks only the partitions that the client wants to hear of', () => {
    const size = bench(['DBSIZE'], 'DBSIZE', new SeededRandom(1), [2, 4]);
    for (const { work } of size.asked) work.complete(5);
    assert.deepEqual([size.asked.map(({ group }) => group), size.replies], [[2, 4], [10]]);
    const none = (...argv: readonly string[]): Reply[] => bench(argv, argv[0], new SeededRandom(1), []).replies;
    assert.deepEqual([none('DBSIZE'), none('KEYS', '*'), none('RANDOMKEY')], [[0], [[]], [null]]);
    assert.deepEqual(none('SCAN', '0'), [['0', []]]);
  });

  it('leads a scan through those partitions alone', () => {
    const at = (slot: number): string => String(cursorAtSlot(slot));
    /**
     * Sends one cursor; the partition answers with another. Returns the requests that the partitions received, and the
     * client's next cursor.
     */
    const page = (cursor: string, next: string): unknown[] => {
      const { asked, replies } = bench(['SCAN', cursor, 'COUNT', '7'], 'SCAN', new SeededRandom(1), [2, 4]);
      const [one] = asked;
      one?.work.complete(new EncodedReply(encodeReply([next, ['k']], 2)));
      return [one?.group, String(one?.work.call?.argv.slice(1).join(' ')), (replies[0] as Reply[])[0]];
    };
    assert.deepEqual(page('0', at(5000)), [2, `${at(4096)} COUNT 7`, at(5000)]);
    assert.deepEqual(page(at(5000), at(8192)), [2, `${at(5000)} COUNT 7`, at(12_288)]);
    assert.deepEqual(page(at(12_288), '0'), [4, `${at(12_288)} COUNT 7`, '0']);
    const last = bench(['SCAN', at(5000)], 'SCAN', new SeededRandom(1), [2]);
    last.asked[0]?.work.complete([at(8192), ['k']]);
    assert.deepEqual(last.replies, [['0', ['k']]]);
    const wrong = bench(['SCAN', 'x'], 'SCAN', new SeededRandom(1), [2]);
    assert.equal(wrong.asked[0]?.work.call?.argv[1]?.toString(), 'x');
    const refusal = new ErrorReply('ERR invalid cursor');
    wrong.asked[0].work.complete(refusal);
    assert.deepEqual(wrong.replies, [refusal]);
  });

  it('may answer RANDOMKEY with a key of any partition', () => {
    const random = new SeededRandom(1);
    const seen = new Set<Reply>();
    for (let i = 0; i < 100; i++) {
      const { asked, replies } = bench(['RANDOMKEY'], 'RANDOMKEY', random);
      asked.forEach(({ work }, at) => {
        work.complete(at === 1 ? null : `k${at}`);
      });
      seen.add(replies[0] ?? null);
    }
    assert.deepEqual([...seen].sort(), ['k0', 'k2', 'k3']);
  });

  it('answers with the error if one partition fails, and only once all have answered', () => {
    const { asked, replies } = bench(['DBSIZE']);
    const error = new ErrorReply('TRYAGAIN');
    asked[1]?.work.complete(new EncodedReply(encodeReply(error, 2)));
    assert.deepEqual(replies, []);
    for (const i of [0, 2, 3]) asked[i]?.work.complete(1);
    assert.deepEqual(replies.map(textOf), ['TRYAGAIN']);
  });

  it('answers with an error if the answer of a partition is malformed', () => {
    for (const text of ['', ':', '?', ':1\r\n:2\r\n']) {
      const { asked, replies } = bench(['DBSIZE']);
      asked.forEach(({ work }, i) => {
        work.complete(i === 1 ? new EncodedReply(Buffer.from(text)) : i);
      });
      assert.deepEqual(replies.map(textOf), ['UNCERTAIN what another node answered cannot be read'], text);
    }
  });

  it('asks the partition at which the cursor stands', () => {
    const at = (slot: number): string => ((BigInt(slot) << 39n) | 5n).toString();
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
        transactions: { changeAllPartitions: () => assert.fail(), submitOverAll: () => replies.push('over all') },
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
        transactions: { changeAllPartitions: () => assert.fail(), submitOverAll: () => assert.fail() },
        random: new SeededRandom(1),
      }),
      false,
    );
  });
});
