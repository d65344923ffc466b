/**
 * Commands cost what their specs state. Each case is run on data of two sizes, the second a hundred times the first,
 * and the records read, the elements visited and the records written are counted (meter.ts). No count may grow with the
 * size, except where the case states an exception. An exception that is not needed fails as well.
 *
 * `COSTS=1 npx mocha test/partition/costs/costs.slow.test.ts -g 'a set'` prints the counts of one fixture.
 */
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { dataCommandsByName } from '../../../src/commands/index.ts';
import { specOf } from '../leader.ts';
import { type Case, type Fixture, type Place, PLACES } from './case.ts';
import { hashCases } from './hashes.ts';
import { keyCases } from './keys.ts';
import { listCases } from './lists.ts';
import type { Cost } from './meter.ts';
import { setCases } from './sets.ts';
import { sortedSetCases } from './sorted-sets.ts';
import { streamCases } from './streams.ts';
import { stringCases } from './strings.ts';
import { Trial } from './trial.ts';

/** Collections of this size already have a record for each element. */
const SIZE = 150;
/** Allows for logarithms, and for reading ahead, which the end of the smaller data cuts short. */
const GROWTH_MAX = { factor: 3, extra: 600 };

const groups = [stringCases, keyCases, hashCases, setCases, sortedSetCases, listCases, streamCases];
const cases = groups.flatMap((group) => group.cases);

function commandOf({ request }: Case): string {
  return specOf(request.split(' ')).name;
}

function grows(small: Cost, large: Cost): boolean {
  const counts = ['read', 'visited', 'written'] as const;
  return counts.some((count) => large[count] > GROWTH_MAX.factor * small[count] + GROWTH_MAX.extra);
}

/** Describes each case that does not cost what it should. */
async function deviations(fixture: Fixture): Promise<readonly string[]> {
  const trials = [await Trial.create(fixture, SIZE), await Trial.create(fixture, 100 * SIZE)] as const;
  const found: string[] = [];
  const check = async (one: Case, place: Place): Promise<void> => {
    const [small, large] = [await trials[0].measure(one, place), await trials[1].measure(one, place)];
    const line = `${one.request}, ${place}: ${JSON.stringify(small)}, then ${JSON.stringify(large)}`;
    if (process.env['COSTS'] !== undefined) console.log(line);
    const isExcepted = one.exception?.places.includes(place) === true;
    if (grows(small, large) !== isExcepted) found.push(`${isExcepted ? 'needs no exception' : 'grows'}: ${line}`);
  };
  for (const place of PLACES) {
    const isMeasured = (one: Case): boolean =>
      one.fixture === fixture && (place === 'in memory' || one.isInMemoryOnly !== true);
    for (const one of cases.filter(isMeasured)) await check(one, place);
  }
  return found;
}

describe('the cost of a command', () => {
  for (const fixture of new Set(cases.map((one) => one.fixture))) {
    it(`does not grow with ${fixture.name}`, async () => {
      const found = await deviations(fixture);
      assert.ok(found.length === 0, found.join('\n'));
    });
  }

  it('has a case, unless its stated complexity depends on the size of the data', () => {
    const exempt = groups.flatMap((group) => group.dependOnSize);
    for (const name of exempt) assert.match(dataCommandsByName.get(name)?.complexity ?? '', /^O\([LN]/, name);
    const covered = new Set([...cases.map(commandOf), ...exempt]);
    const missing = [...dataCommandsByName.values()].filter(
      ({ name, origin, subcommands }) => origin === 'client' && subcommands.length === 0 && !covered.has(name),
    );
    assert.deepEqual(
      missing.map(({ name }) => name),
      [],
    );
  });

  it('is listed among the limits exactly if it has an exception', () => {
    const page = readFileSync('docs/reference/limits.md', 'utf8');
    const section = page.split(/^#+ /m).find((text) => text.startsWith('Costs')) ?? '';
    const firstCells = section.match(/^\|[^|]*/gm) ?? [];
    const listed = (firstCells.join('').match(/(?<=`)[A-Z][^`]*(?=`)/g) ?? []).map(
      (text) => specOf(text.split(' ')).name,
    );
    const excepted = cases.filter((one) => one.exception !== undefined).map(commandOf);
    assert.deepEqual([...new Set(listed)].sort(), [...new Set(excepted)].sort());
  });
});
