/**
 * The replies of blocking commands that find something at once, as a real Redis gives them: see golden/blocking.txt and
 * compat/comparisons/oracle/golden.ts. test/node/blocking.test.ts lets them wait.
 */
import { strict as assert } from 'node:assert';
import { dataCommands } from '../../src/commands/index.ts';
import { keyIndices } from '../../src/commands/framework/key-indices.ts';
import { goldenSuite } from './golden-suite.ts';

describe('blocking commands answer as Redis', () => {
  goldenSuite('blocking');
});

describe('a command that waits for several keys', () => {
  const CASES: readonly (readonly [request: string, aboutThird: string])[] = [
    ['BLPOP a b c 5', 'BLPOP c 5'],
    ['BRPOP a b c 0.5', 'BRPOP c 0.5'],
    ['BZPOPMIN a b c 0', 'BZPOPMIN c 0'],
    ['BZPOPMAX a b c 0', 'BZPOPMAX c 0'],
    ['BLMPOP 5 3 a b c LEFT', 'BLMPOP 5 1 c LEFT'],
    ['BZMPOP 0 3 a b c MIN COUNT 10', 'BZMPOP 0 1 c MIN COUNT 10'],
    [
      'XREADGROUP GROUP g x COUNT 2 BLOCK 0 NOACK STREAMS a b c > > >',
      'XREADGROUP GROUP g x COUNT 2 BLOCK 0 NOACK STREAMS c >',
    ],
  ];

  for (const [request, aboutThird] of CASES) {
    const argv = request.split(' ').map((word) => Buffer.from(word));
    it(`can be about one of them: ${aboutThird}`, () => {
      const spec = dataCommands.find(({ name }) => name === String(argv[0])) ?? assert.fail('there is such a command');
      const alone = spec.aboutOne?.(argv, keyIndices(spec, argv)[2] ?? 0) ?? [];
      assert.equal(alone.map(String).join(' '), aboutThird);
    });
  }

  it('has a case here if it takes from one', () => {
    const names = dataCommands.filter(({ aboutOne }) => aboutOne !== null).map(({ name }) => name);
    assert.deepEqual(names.sort(), CASES.map(([request]) => request.split(' ')[0]).sort());
  });
});
