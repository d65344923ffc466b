/**
 * The differential test: sends the same generated commands to a real Redis and to Kahuna (one node, three, and three
 * with eight partitions; RESP2 and RESP3), and compares every reply. A failure prints the shrunk commands, both replies
 * and the command line that repeats it.
 *
 * The main oracle is the redis-server on PATH. Commands and options that it lacks are grouped into topics, which are
 * compared with Redis 8.8 and Valkey 9.1. Scenes of several connections (scenes/) are compared with Redis 7.2. A run
 * fails if one of these servers cannot be had, unless `--oracle` leaves it out.
 */
import * as fc from 'fast-check';

import { RespClient } from '../../harness/client.ts';
import { provide } from '../../harness/conda.ts';
import { attach, type Deployment } from '../../harness/deployment.ts';
import { startKahuna, PATIENT_SETTINGS } from '../../harness/kahuna.ts';
import { type OptionValues, readNames, readOptions } from '../../harness/options.ts';
import { startRedis } from '../../harness/redis.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { textOf } from '../../harness/resp.ts';
import { requireTool } from '../../harness/tools.ts';
import { runCoverage } from './coverage.ts';
import { Difference, type Pair, runStream } from './differential.ts';
import { runFrames } from './frames.ts';
import { LIBRARY_SCRIPTS, SCRIPTS } from './generators/scripts.ts';
import { dataStreams, sessionStreams, type StreamOptions, topicStreams } from './generators/streams.ts';
import { NEWER_SERVERS } from './generators/table.ts';
import { TOPICS } from './generators/topics.ts';
import { type NewerOracle, startNewerOracles } from './newer-oracles.ts';
import { REGRESSIONS } from './regressions.ts';
import { runScenes, SCENE_KINDS } from './scenes/run.ts';
import { formatStream, type Stream } from './steps.ts';
import { runTracking } from './tracking.ts';
import { loadHashes } from '../../../src/base/hashes.ts';

const OPTIONS = {
  runs: {
    default: 0,
    doc: 'streams per seed, kind, protocol and deployment; 0 = 30 for one node, 20 for three (6 for a topic)',
  },
  length: { default: 50, doc: 'longest stream, in steps' },
  seed: { default: -1, doc: 'only this seed instead of the fixed ones' },
  path: { default: '', doc: 'the shrink path that a failure printed; needs --seed, --kind, --protocol, --target' },
  kind: {
    default: 'all',
    doc: 'data, session, frames, regressions, tracking, coverage, topics, scenes, the name of a topic or kind of scene, or all',
  },
  oracle: {
    default: '',
    doc: 'redis (the one on PATH), redis-7, redis-8 or valkey-9, separated by commas; all if empty',
  },
  protocol: { default: 0, doc: '2, 3, or 0 for both' },
  target: {
    default: 'all',
    doc: 'kahuna-1, kahuna-3, kahuna-3x8 (eight partitions), all, or host:port,host:port of a server that runs',
  },
  only: { default: '', doc: 'commands to draw, separated by commas' },
  except: { default: '', doc: 'commands not to draw, separated by commas' },
  thorough: { default: false, doc: 'every fixed seed with both protocols on every deployment, which takes minutes' },
  seconds: { default: 0, doc: 'limit for each property, 0 for none' },
} as const;

type Options = OptionValues<typeof OPTIONS>;
const FIXED_SEEDS: readonly number[] = [1, 2, 3];
const TOPIC_SEED = 1;
const SEVERAL_PARTITIONS = 'kahuna-3x8';
/** The seeds of a usual run, by deployment and protocol. */
const USUAL_SEEDS: Readonly<Record<string, Readonly<Record<2 | 3, readonly number[]>>>> = {
  'kahuna-1': { 2: [1], 3: [3] },
  'kahuna-3': { 2: [], 3: [1] },
  [SEVERAL_PARTITIONS]: { 2: [2], 3: [] },
};
const RUNS_OF_ONE_NODE = 30;
const RUNS_OF_THREE = 20;
const TOPIC_RUNS_OF_THREE = 6;

const PROGRAM = 'node compat/comparisons/oracle/run.ts';
const MAIN_ORACLE = 'redis';
const SCENE_ORACLE = 'redis-7';
const PROVIDED = [SCENE_ORACLE, ...NEWER_SERVERS] as const;
const ORACLE_ARGS = ['--hz', '500', '--enable-debug-command', 'yes'];

async function main(): Promise<void> {
  const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
  const oracles = readNames(PROGRAM, options.oracle, [MAIN_ORACLE, ...PROVIDED]);
  const binary = requireTool('redis-server');
  const binaries = new Map(PROVIDED.filter((name) => oracles.includes(name)).map((name) => [name, provide(name)]));
  const oracle = await startRedis({ binary, durable: false, args: ORACLE_ARGS });
  const newer: NewerOracle[] = [];
  const forScenes: Deployment[] = [];
  for (const [name, path] of binaries) {
    if (name === SCENE_ORACLE) forScenes.push(await startRedis({ binary: path, durable: false, args: ORACLE_ARGS }));
    else newer.push(...(await startNewerOracles(name, path, ORACLE_ARGS)));
  }
  const standalone = newer.filter(({ isClusterMode }) => !isClusterMode);
  const wantsCoverage = standalone.length > 0 && ['all', 'coverage'].includes(options.kind);
  const results: StepResult[] = [];
  for (const name of options.target === 'all' ? ['kahuna-1', 'kahuna-3', SEVERAL_PARTITIONS] : [options.target]) {
    const target = await openTarget(name);
    try {
      if (oracles.includes(MAIN_ORACLE)) results.push(...(await compareWith(oracle, target, options)));
      if (wantsCoverage && target.endpoints.length === 1) results.push(await runCoverage(standalone, target));
      for (const server of newer) results.push(...(await compareTopics(server, target, options)));
      for (const server of forScenes) results.push(...(await compareScenes(server, target, options)));
    } finally {
      await target.stop();
    }
  }
  console.log();
  for (const result of results) console.log(stepLine(result));
  for (const server of [oracle, ...newer, ...forScenes]) await server.stop();
  process.exit(results.every((result) => result.verdict === 'passed') ? 0 : 1);
}

function openTarget(name: string): Promise<Deployment> {
  if (name === 'kahuna-1') return startKahuna({ nodes: 1, args: PATIENT_SETTINGS });
  if (name === 'kahuna-3') return startKahuna({ nodes: 3, args: PATIENT_SETTINGS });
  if (name === SEVERAL_PARTITIONS) return startKahuna({ nodes: 3, partitions: 8, args: PATIENT_SETTINGS });
  return Promise.resolve(attach('server', name));
}

async function compareWith(oracle: Deployment, target: Deployment, options: Options): Promise<StepResult[]> {
  const results: StepResult[] = [];
  const wanted = (kind: string): boolean => options.kind === 'all' || options.kind === kind;
  const streamOptions = await streamOptionsFor({ oracle, target }, options);
  for (const protocol of [2, 3] as const) {
    const seeds = seedsFor(target, protocol, options);
    if (seeds.length === 0) continue;
    const hasSeveralPartitions = target.name === SEVERAL_PARTITIONS;
    const pair: Pair = {
      oracle,
      target,
      protocol,
      firstNode: 0,
      hasSeveralPartitions,
      isOlder: !streamOptions.hasUsers,
      isValkey: false,
    };
    if (wanted('regressions')) results.push(await regressions(pair, 'regressions', REGRESSIONS));
    for (const kind of ['data', 'session'] as const) {
      for (const seed of wanted(kind) ? seeds : []) {
        const streamsOfKind = kind === 'data' ? dataStreams(streamOptions) : sessionStreams(streamOptions);
        results.push(await property({ pair, kind, streamsOfKind, seed, options }));
      }
    }
  }
  // A connection reads its requests in the same way in any deployment.
  if (wanted('frames') && (target.endpoints.length === 1 || !isUsual(options)))
    results.push(await runFrames(oracle, target));
  if (wanted('tracking')) results.push(await runTracking(oracle, target));
  return results;
}

/** True unless the options ask for more, or for one part. */
function isUsual({ thorough, target, protocol, seed }: Options): boolean {
  return !thorough && target === 'all' && protocol === 0 && seed < 0;
}

function seedsFor(target: Deployment, protocol: 2 | 3, options: Options): readonly number[] {
  if (isUsual(options)) return USUAL_SEEDS[target.name]?.[protocol] ?? [];
  if (options.protocol !== 0 && options.protocol !== protocol) return [];
  return options.seed >= 0 ? [options.seed] : FIXED_SEEDS;
}

/** To keep CI short, this uses one seed and only two of the deployments, each with one protocol, unless told otherwise. */
async function compareTopics(oracle: NewerOracle, target: Deployment, options: Options): Promise<StepResult[]> {
  if (options.target === 'all' && target.name === 'kahuna-3') return [];
  const hasSeveralPartitions = target.name === SEVERAL_PARTITIONS;
  const protocol = options.protocol === 2 || (options.protocol === 0 && hasSeveralPartitions) ? 2 : 3;
  const isValkey = oracle.name === 'valkey-9';
  const pair: Pair = { oracle, target, protocol, firstNode: 0, hasSeveralPartitions, isOlder: false, isValkey };
  const seed = options.seed >= 0 ? options.seed : TOPIC_SEED;
  const runs = options.runs > 0 ? options.runs : hasSeveralPartitions ? TOPIC_RUNS_OF_THREE : RUNS_OF_ONE_NODE;
  const streamOptions = { ...namesChosenBy(options), scripts: [], hasUsers: true, lengthMax: options.length };
  const results: StepResult[] = [];
  for (const topic of TOPICS) {
    if (!topic.servers.includes(oracle.name) || !['all', 'topics', topic.name].includes(options.kind)) continue;
    if ((topic.isClusterMode ?? false) !== oracle.isClusterMode) continue;
    await oracle.ready();
    if (topic.regressions !== undefined) {
      results.push(await regressions(pair, `${topic.name} regressions`, topic.regressions));
    }
    const streamsOfKind = topicStreams(topic, streamOptions);
    results.push(await property({ pair, kind: topic.name, streamsOfKind, seed, options: { ...options, runs } }));
  }
  return results;
}

/** As for topics, a usual run leaves out the deployment with three nodes and one partition. */
async function compareScenes(oracle: Deployment, target: Deployment, options: Options): Promise<StepResult[]> {
  if (options.target === 'all' && target.name === 'kahuna-3') return [];
  const seed = options.seed >= 0 ? options.seed : target.endpoints.length;
  const results: StepResult[] = [];
  for (const kind of SCENE_KINDS) {
    if (['all', 'scenes', kind.name].includes(options.kind)) {
      results.push(await runScenes({ oracle, target, kind, seed, runs: options.runs }));
    }
  }
  return results;
}

function titleOf({ oracle, target, protocol }: Pair): string {
  return `${target.name}${oracle.name === MAIN_ORACLE ? '' : ` ${oracle.name}`} RESP${protocol}`;
}

interface PropertyRun {
  readonly pair: Pair;
  readonly kind: string;
  readonly streamsOfKind: fc.Arbitrary<Stream>;
  readonly seed: number;
  readonly options: Options;
}

async function property(run: PropertyRun): Promise<StepResult> {
  const result = await checkProperty(run);
  console.log(stepLine(result));
  return result;
}

async function checkProperty({ pair, kind, streamsOfKind, seed, options }: PropertyRun): Promise<StepResult> {
  const startMs = performance.now();
  let [streams, commands, errors] = [0, 0, 0];
  const runs = options.runs > 0 ? options.runs : pair.target.endpoints.length === 1 ? RUNS_OF_ONE_NODE : RUNS_OF_THREE;
  const outcome = Promise.withResolvers<fc.RunDetails<[Stream]>>();
  await fc.assert(
    fc.property(streamsOfKind, async (stream) => {
      const counts = await runStream({ ...pair, firstNode: streams }, stream);
      streams += 1;
      commands += counts.commands;
      errors += counts.errors;
    }),
    {
      seed,
      numRuns: runs,
      ...(options.path === '' ? {} : { path: options.path, endOnFailure: true }),
      // The default plugin would throw at a difference, which is reported below instead.
      noDefaultPlugins: true,
      plugins: [
        () => ({ onAllRunsComplete: outcome.resolve }),
        ...(options.seconds === 0 ? [] : [fc.interruptAfterTimeLimit(options.seconds * 1000)]),
      ],
    },
  );
  const details = await outcome.promise;
  const name = `${titleOf(pair)} ${kind} seed ${seed}`;
  const tookMs = performance.now() - startMs;
  if (!details.failed || details.counterexample === null) {
    return {
      name,
      verdict: 'passed',
      tookMs,
      summary: `${streams} streams, ${commands} commands (${errors} errors) agree`,
    };
  }
  const [stream] = details.counterexample;
  const replay = `${PROGRAM} --oracle ${pair.oracle.name} --target ${pair.target.name} --protocol ${pair.protocol} --kind ${kind} --seed ${seed} --path ${details.counterexamplePath} --runs ${runs} --length ${options.length}`;
  reportDifference(name, stream, details.errorInstance, replay);
  return { name, verdict: 'failed', tookMs, summary: `after ${streams} streams, ${commands} commands` };
}

async function regressions(pair: Pair, kind: string, streams: Readonly<Record<string, Stream>>): Promise<StepResult> {
  const startMs = performance.now();
  let [failures, commands] = [0, 0];
  for (const [name, stream] of Object.entries(streams)) {
    try {
      commands += (await runStream(pair, stream)).commands;
    } catch (error) {
      if (!(error instanceof Difference)) throw error;
      failures += 1;
      reportDifference(`${titleOf(pair)} regression "${name}"`, stream, error, '');
    }
  }
  const result: StepResult = {
    name: `${titleOf(pair)} ${kind}`,
    verdict: failures === 0 ? 'passed' : 'failed',
    tookMs: performance.now() - startMs,
    summary: `${Object.keys(streams).length - failures} of ${Object.keys(streams).length} streams, ${commands} commands agree`,
  };
  console.log(stepLine(result));
  return result;
}

function reportDifference(name: string, stream: Stream, error: unknown, replay: string): void {
  console.log(`\nDIFFERENCE  ${name}\n${formatStream(stream)}`);
  console.log(
    `  at: ${error instanceof Error ? (error instanceof Difference ? error.message : (error.stack ?? error.message)) : String(error)}`,
  );
  if (replay !== '') console.log(`  again: ${replay}`);
  console.log();
}

function namesChosenBy(options: Options): { readonly except: Set<string>; readonly only: Set<string> } {
  const namesOf = (text: string): Set<string> => new Set(text.toUpperCase().split(',').filter(Boolean));
  return { except: namesOf(options.except), only: namesOf(options.only) };
}

/** Leaves out commands that the target refuses by design: SWAPDB, and Lua libraries that it does not have. */
async function streamOptionsFor(
  { oracle, target }: { readonly oracle: Deployment; readonly target: Deployment },
  options: Options,
): Promise<StreamOptions> {
  const [endpoint] = target.endpoints;
  if (endpoint === undefined) throw new Error(`${target.name} has no nodes`);
  const client = await RespClient.connect(endpoint);
  const { except, only } = namesChosenBy(options);
  const hasUsers = await showsRulesAsWe(oracle);
  const swap = await client.call('SWAPDB', '0', '1');
  if (swap.type === 'error') {
    console.log(`note: ${target.name} refuses SWAPDB (${swap.text}); it is not drawn`);
    except.add('SWAPDB');
  }
  const scripts = [...SCRIPTS];
  for (const [library, texts] of Object.entries(LIBRARY_SCRIPTS)) {
    const probe = await client.call('EVAL', `return type(rawget(_G, '${library}'))`, '0');
    const isThere = probe.type === 'bulk' && probe.bytes.toString() === 'table';
    if (isThere) scripts.push(...texts);
    else console.log(`note: ${target.name} has no ${library} in Lua; scripts with it are not drawn`);
  }
  client.close();
  return { except, only, scripts, hasUsers, lengthMax: options.length };
}

async function showsRulesAsWe({ endpoints: [endpoint] }: Deployment): Promise<boolean> {
  if (endpoint === undefined) return false;
  const client = await RespClient.connect(endpoint);
  const info = await client.call('INFO', 'server');
  client.close();
  const [, major = '0', minor = '0'] = /redis_version:(\d+)\.(\d+)/.exec(textOf(info) ?? '') ?? [];
  const isLate = Number(major) * 100 + Number(minor) >= 702;
  if (!isLate)
    console.log('note: the oracle is older than 7.2 and shows users in another form; only default is compared');
  return isLate;
}

await loadHashes();
await main();
