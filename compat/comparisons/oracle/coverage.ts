/**
 * Does Kahuna have the commands and options of the newer servers? Compares the names and keywords in COMMAND DOCS. What
 * it lacks must be in the list below, which docs/reference/differences.md repeats for users.
 */
import { RespClient } from '../../harness/client.ts';
import type { Deployment } from '../../harness/deployment.ts';
import type { StepResult } from '../../harness/report.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';

/** Patterns for a command (`cluster|migration`), or for a command and one of its keywords (`bgsave CANCEL`). */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  'Arrays and vector sets are not supported.': [
    'ar(count|del|delrange|get|getrange|grep|info|insert|lastitems|len|mget|mset|next|op|ring|scan|seek|set)',
    'v(add|card|dim|emb|getattr|info|ismember|links|randmember|range|rem|setattr|sim)',
  ],
  'Slots belong to partitions, and move with them.': [
    'cluster\\|(migration|syncslots|migrateslots|getslotmigrations|cancelslotmigrations|flushslot)',
    'trimslots',
    'restore-asking',
  ],
  'Kahuna refuses the whole command.': ['bgsave CANCEL', 'cluster\\|replicate (NO|ONE)', 'cluster\\|setslot TIMEOUT'],
  'SHUTDOWN always hands over its leaderships.': ['shutdown (SAFE|FAILOVER)'],
  'redis-cli --hotkeys finds the keys that are used most.': ['hotkeys(\\|\\w+)?'],
  "They serve the servers' own tests and replication.": ['pfdebug', 'pfselftest', 'client\\|import-source'],
};

export async function runCoverage(oracles: readonly Deployment[], target: Deployment): Promise<StepResult> {
  const startMs = performance.now();
  const present = await namesOf(target);
  const wanted = new Set((await Promise.all(oracles.map(namesOf))).flatMap((names) => [...names]));
  // The keywords of a missing command need no entry of their own.
  const lacking = [...wanted].filter(
    (name) => !present.has(name) && (!name.includes(' ') || present.has(commandOf(name))),
  );
  const patterns = Object.values(LEFT_OUT).flatMap((sources) => sources.map((source) => new RegExp(`^(${source})$`)));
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
