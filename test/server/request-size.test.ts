/** Every argument of every command is either limited, or a value. request-stalls.nightly.test.ts measures the limits. */
import { strict as assert } from 'node:assert';
import { REFUSED_TIMEOUTS } from '../../src/cluster/members/long-steps.ts';
import { longestStepMs } from '../../src/commands/framework/request-size.ts';
import type { CommandSpec } from '../../src/commands/framework/spec.ts';
import { ARGUMENT_COUNT_MAX } from '../../src/resp/requests.ts';
import { Scene } from '../node/scene.ts';
import { TestLeader } from '../partition/leader.ts';
import { argsOf, ENTRIES, type Growth, isWord, requestOf } from './large-requests.ts';

const MB = 1024 * 1024;
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

describe('the size of a request', () => {
  // It is never written, so it takes no memory.
  const memory = Buffer.alloc(512 * MB);
  const isRefused = (spec: CommandSpec, growth: Growth, bytes: number): boolean => {
    const words = requestOf(spec, { ...growth, word: () => memory.subarray(0, bytes) });
    const argv = words.map((word) => (typeof word === 'string' ? Buffer.from(word) : word));
    return longestStepMs(spec, argv).leastMs > REFUSED_TIMEOUTS * 1_000;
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
      const refusals = [128 * MB, 128 * MB + 1].map((bytes) => isRefused(spec, { arg }, bytes));
      assert.deepEqual(refusals, [false, true], `${spec.name} ${arg.name}`);
    }
  });

  it('is not limited like that in the values that commands store or pass on', () => {
    for (const { spec, arg } of ARGUMENTS) {
      const isValue = arg.type === 'string' && /value$|^element$|^message$/.test(arg.name);
      if (isValue && spec.group !== 'hyperloglog' && (spec.keys.first !== 0 || arg.name === 'message'))
        assert.ok(!isRefused(spec, { arg }, 512 * MB), `${spec.name} ${arg.name}`);
    }
  });

  it('is not limited in the number of arguments, or in the sum of any but huge ones', () => {
    for (const { spec, arg } of ARGUMENTS)
      if (arg.multiple === true) assert.ok(!isRefused(spec, { arg, count: 1_000 }, MB), spec.name);
    const { spec } = ENTRIES.find(({ fullName }) => fullName === 'del');
    assert.ok(isRefused(spec, { arg: spec.args[0], count: 3 }, 100 * MB));
    assert.ok(longestStepMs(spec, Array(ARGUMENT_COUNT_MAX).fill(Buffer.from('key'))).leastMs < 1);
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

  it('does not matter to the restarts of a cross-partition MACQUIRE @slow', async () => {
    const scene = await Scene.start();
    // Each new name needs the floor of its slot, and a coordinator starts again only a thousand times.
    assert.deepEqual(
      await scene.ask(`KAHUNA.LOCK MACQUIRE 1500 ${names(1_500).join(' ')} me PX 1000`),
      Array(1_500).fill(1),
    );
    await scene.close();
  });
});
