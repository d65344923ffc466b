/**
 * Does Kahuna have the commands and options of the newer servers? Compares the names and keywords in COMMAND DOCS. What
 * it lacks must be in MISSING_COMMANDS or MISSING_KEYWORDS, which docs/reference/differences.md repeats for users.
 */
import { MISSING_COMMANDS } from '../../../src/server/access/command-names.ts';
import { RespClient } from '../../harness/client.ts';
import type { Deployment } from '../../harness/deployment.ts';
import type { StepResult } from '../../harness/report.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';

/** Keywords, each after its command. */
const MISSING_KEYWORDS: readonly RegExp[] = [
  // Kahuna refuses the whole command.
  /^(bgsave CANCEL|cluster\|replicate (NO|ONE)|cluster\|setslot TIMEOUT)$/,
  // SHUTDOWN always hands over its leaderships.
  /^shutdown (SAFE|FAILOVER)$/,
];

export async function runCoverage(oracles: readonly Deployment[], target: Deployment): Promise<StepResult> {
  const startMs = performance.now();
  const present = await namesOf(target);
  const wanted = new Set((await Promise.all(oracles.map(namesOf))).flatMap((names) => [...names]));
  // The keywords of a missing command need no entry of their own.
  const lacking = [...wanted].filter(
    (name) => !present.has(name) && (!name.includes(' ') || present.has(commandOf(name))),
  );
  const patterns = [...MISSING_COMMANDS, ...MISSING_KEYWORDS];
  const problems = [
    ...lacking.filter((name) => !patterns.some((one) => one.test(name))).map((name) => `${name} is missing`),
    ...[...present].filter((name) => patterns.some((one) => one.test(name))).map((name) => `${name} is not left out`),
  ];
  return {
    name: `${target.name} has the commands of ${oracles.map(({ name }) => name).join(' and ')}`,
    verdict: problems.length === 0 ? 'passed' : 'failed',
    tookMs: performance.now() - startMs,
    summary:
      problems.length > 0 ? problems.join('; ') : `${wanted.size} commands and keywords, ${lacking.length} left out`,
  };
}

function commandOf(name: string): string {
  return name.split(' ')[0] ?? name;
}

async function namesOf({ name, endpoints: [endpoint] }: Deployment): Promise<ReadonlySet<string>> {
  if (endpoint === undefined) throw new Error(`${name} has no nodes`);
  const client = await RespClient.connect({ ...endpoint, protocol: 3 });
  const names = new Set(namesIn(await client.must('COMMAND', 'DOCS')));
  client.close();
  if (!names.has('set NX')) throw new Error(`COMMAND DOCS of ${name} was not understood`);
  return names;
}

function namesIn(commands: RespValue | undefined): readonly string[] {
  return [...fieldsOf(commands)].flatMap(([command, docs]) => {
    const name = command.toLowerCase();
    const keywords = keywordsIn(docs).map((keyword) => `${name} ${keyword.toUpperCase()}`);
    return [name, ...keywords, ...namesIn(fieldsOf(docs).get('subcommands'))];
  });
}

function keywordsIn(docs: RespValue): readonly string[] {
  const [keyword, args] = ['token', 'arguments'].map((name) => fieldsOf(docs).get(name));
  // The empty string that MIGRATE takes in place of a key is documented as a keyword too.
  const own = keyword === undefined ? [] : [textOf(keyword) ?? ''].filter((word) => word !== '');
  return [...own, ...(args === undefined ? [] : itemsOf(args).flatMap(keywordsIn))];
}

function fieldsOf(map: RespValue | undefined): ReadonlyMap<string, RespValue> {
  return new Map(map?.type === 'map' ? map.entries.map(([name, value]) => [textOf(name) ?? '', value]) : []);
}
