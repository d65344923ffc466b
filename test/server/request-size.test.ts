/** Every argument of every command is either limited, or a value. request-stalls.nightly.test.ts measures the limits. */
import { strict as assert } from 'node:assert';
import { sizeLimitsOf, sizeRefusal } from '../../src/commands/framework/request-size.ts';
import type { CommandSpec } from '../../src/commands/framework/spec.ts';
import { ErrorReply } from '../../src/resp/reply.ts';
import { DECLARED_KEYS_MAX } from '../../src/txn/limits.ts';
import { Scene } from '../node/scene.ts';
import { TestLeader } from '../partition/leader.ts';
import { argsOf, ENTRIES, type Growth, isWord, requestOf } from './large-requests.ts';

const MB = 1024 * 1024;
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

describe('the size of a request', () => {
  // It is never written, so it takes no memory.
  const memory = Buffer.alloc(256 * MB);
  const isRefused = (spec: CommandSpec, growth: Growth, bytes: number): boolean => {
    const words = requestOf(spec, { ...growth, word: () => memory.subarray(0, bytes) });
    return (
      sizeRefusal(
        spec,
        words.map((word) => (typeof word === 'string' ? Buffer.from(word) : word)),
      ) !== null
    );
  };
  const ARGUMENTS = ENTRIES.flatMap(({ spec }) =>
    argsOf(spec)
      .filter(isWord)
      .map((arg) => ({ spec, arg })),
  );

  it('is limited in each key, pattern, field, member, owner and channel of each command', () => {
    for (const { spec, arg } of ARGUMENTS) {
      if (!/key|pattern|field$|member|owner|channel|consumer/.test(arg.type === 'string' ? arg.name : arg.type))
        continue;
      const { namesBytesMax } = sizeLimitsOf(spec);
      const refusals = [namesBytesMax, namesBytesMax + 1].map((bytes) => isRefused(spec, { arg }, bytes));
      assert.deepEqual(refusals, [false, true], `${spec.name} ${arg.name}`);
    }
  });

  it('is not limited like that in the values that commands store or pass on', () => {
    for (const { spec, arg } of ARGUMENTS) {
      const isValue = arg.type === 'string' && /value$|^element$|^message$/.test(arg.name);
      if (isValue && spec.group !== 'hyperloglog' && (spec.keys.first !== 0 || arg.name === 'message'))
        assert.ok(!isRefused(spec, { arg }, 256 * MB), `${spec.name} ${arg.name}`);
    }
  });

  it('is limited in all keys together, and in long keys of equal length', () => {
    for (const { spec, arg } of ARGUMENTS) {
      if (arg.type !== 'key' || arg.multiple !== true || spec.name === 'MIGRATE') continue;
      const sizes = [
        [4_200, 16_000],
        [400, 16_384],
        [400, 16_383],
      ];
      const refusals = sizes.map(([count, bytes]) => isRefused(spec, { arg, count }, bytes));
      assert.deepEqual(refusals, [true, true, false], spec.name);
    }
  });

  it('does not matter to the slices of MACQUIRE and the bit operations', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETBIT', 'bits', String(8 * MB + 3), '1');
    leader.pauses = () => true;
    for (const [request, reply] of [
      [`KAHUNA.LOCK MACQUIRE 40 ${names(40).join(' ')} me PX 1000`, Array(40).fill(1)],
      ['BITOP OR copy bits bits', MB + 1],
      ['BITCOUNT copy', 1],
      ['BITPOS copy 1', 8 * MB + 3],
    ] as const) {
      leader.submit(request, request.split(' '));
      assert.ok(leader.leaderState.isOpen, request);
      while (leader.leaderState.isOpen) leader.leaderState.nextSlice();
      await leader.settle();
      assert.deepEqual(leader.replies.get(request), reply);
    }
  });

  it('is checked by the node, also in MULTI, KAHUNA.ONCE and scripts, and across partitions @slow', async () => {
    const scene = await Scene.start();
    const { client } = scene;
    const mustRefuse = async (words: readonly string[]): Promise<void> => {
      client.connection.write(
        Buffer.from(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`),
      );
      await scene.cluster.time.until(() => client.replies.length > 0);
      const [reply] = client.take();
      assert.match(reply instanceof ErrorReply ? reply.text : 'accepted', /^ERR request too large/, words[0]);
    };
    const request = ['DEL', ...Array(400).fill('k'.repeat(16_384))];
    await mustRefuse(['KAHUNA.ONCE', 'id', ...request]);
    await mustRefuse(['EVAL', 'return redis.call(unpack(ARGV))', '0', ...request]);
    await mustRefuse(['MGET', ...names(DECLARED_KEYS_MAX + 1)]);
    await mustRefuse(['KAHUNA.LOCK', 'MACQUIRE', '140000', ...names(140_000), 'me', 'PX', '1']);
    await scene.ask('MULTI');
    await mustRefuse(request);
    assert.match(String(await scene.ask('EXEC')), /^EXECABORT/);
    // Each new name needs the floor of its slot, and a coordinator starts again only a thousand times.
    assert.deepEqual(
      await scene.ask(`KAHUNA.LOCK MACQUIRE 1500 ${names(1_500).join(' ')} me PX 1000`),
      Array(1_500).fill(1),
    );
    await scene.close();
  });
});
