/**
 * The part of the differential test in which connections affect each other: blocked clients, busy scripts, pauses,
 * missing replicas, client-side caching and users. Each generated scene is played on Redis 7.2 and on Kahuna, step by step.
 */
import { RespClient } from '../../../harness/client.ts';
import type { Deployment } from '../../../harness/deployment.ts';
import { seededRandom } from '../../../harness/random.ts';
import { type StepResult, stepLine } from '../../../harness/report.ts';
import { itemsOf } from '../../../harness/resp.ts';
import { ACCESS } from './access.ts';
import { BLOCKED } from './blocked.ts';
import { BUSY } from './busy.ts';
import { PAUSES } from './pauses.ts';
import { REPLICAS } from './replicas.ts';
import { samplesOf } from './samples.ts';
import type { Sample, SceneKind, Step } from './scene.ts';
import { Stage } from './stage.ts';
import { TRACKING } from './tracking.ts';

export const SCENE_KINDS: readonly SceneKind[] = [BLOCKED, BUSY, PAUSES, REPLICAS, TRACKING, ACCESS];

/** A scene is played again only if a partition has changed its leader meanwhile, as those of a new cluster do. */
const ATTEMPTS_MAX = 5;
const SHOWN_STEPS = 25;
const DIFFERENCES_MAX = 10;

interface SceneRun {
  readonly oracle: Deployment;
  readonly target: Deployment;
  readonly kind: SceneKind;
  readonly seed: number;
  /** 0: as many as the kind says. */
  readonly runs: number;
}

export async function runScenes(run: SceneRun): Promise<StepResult> {
  const { target, kind, seed } = run;
  const startMs = performance.now();
  const samples = await commonSamples(run);
  const count = run.runs > 0 ? run.runs : kind.count;
  let [stepCount, failures] = [0, 0];
  for (let index = 0; index < count; index += 1) {
    const share = samples.filter((_, at) => (at + seed + index) % kind.count === 0);
    const steps = kind.generate(seededRandom(seed).fork(`${kind.name} ${index}`), share, index);
    stepCount += steps.length;
    let played = await play(run, steps);
    for (let attempt = 1; attempt < ATTEMPTS_MAX && played.isDisturbed; attempt += 1) played = await play(run, steps);
    if (played.difference === null) continue;
    failures += 1;
    console.log(`\nDIFFERENCE  ${target.name} ${kind.name} seed ${seed}, scene ${index}\n${played.difference}`);
    const flags = `--oracle redis-7 --target ${target.name} --kind ${kind.name} --seed ${seed} --runs ${index + 1}`;
    console.log(`  again: node compat/comparisons/oracle/run.ts ${flags}\n`);
  }
  const result: StepResult = {
    name: `${target.name} ${kind.name} seed ${seed}`,
    verdict: failures === 0 ? 'passed' : 'failed',
    tookMs: performance.now() - startMs,
    summary: `${count - failures} of ${count} scenes agree, with ${stepCount} steps`,
  };
  console.log(stepLine(result));
  return result;
}

/** The samples of the commands that the target has too. */
async function commonSamples({ oracle, target }: SceneRun): Promise<readonly Sample[]> {
  const [redis, kahuna] = await Promise.all(
    [oracle, target].flatMap(({ endpoints }) => endpoints.slice(0, 1)).map((endpoint) => RespClient.connect(endpoint)),
  );
  if (redis === undefined || kahuna === undefined) throw new Error('a server has no nodes');
  const samples = await samplesOf(redis);
  const rows = itemsOf(await kahuna.must('COMMAND', 'INFO', ...samples.map(({ name }) => name)));
  redis.close();
  kahuna.close();
  return samples.filter((_, at) => rows[at]?.type === 'array');
}

interface Played {
  readonly difference: string | null;
  /** There was a difference, and a change of leader that may explain it. */
  readonly isDisturbed: boolean;
}

async function play({ oracle, target, kind }: SceneRun, steps: readonly Step[]): Promise<Played> {
  const [there, here] = await Promise.all([Stage.open(oracle, kind), Stage.open(target, kind)]);
  const terms = await here.terms();
  const lines: string[] = [];
  const differences: string[] = [];
  try {
    for (const step of steps) {
      if (there.isWaiting(step.who)) continue;
      const expected = await there.play(step, null);
      const actual = await here.play(step, expected.answered);
      lines.push(`  ${step.who}: ${step.argv.join(' ')}`);
      if (actual.text === expected.text) continue;
      const steps = lines.splice(0).slice(-SHOWN_STEPS);
      differences.push([...steps, `  redis:  ${expected.text}`, `  kahuna: ${actual.text}`].join('\n'));
      // The scene can go on while the same connections wait on both sides.
      if (differences.length === DIFFERENCES_MAX || [...actual.answered].join() !== [...expected.answered].join())
        break;
    }
    if (differences.length === 0) return { difference: null, isDisturbed: false };
    return { difference: differences.join('\n'), isDisturbed: (await here.terms()) !== terms };
  } finally {
    await Promise.all([there.close(), here.close()]);
  }
}
