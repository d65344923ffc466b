/**
 * Power failures on real processes and a real disk: node compat/faults/powercut/run.ts [--rounds N] [--seed N]
 *
 * A writer (writer.ts) under a preloaded shim (shim.c) is killed with -9 at a random moment, or its n-th synced write
 * fails. Then the files are replaced by a state that a power failure could leave: every sector and every name that was
 * not certainly on the disk is old or new at random. The next start must find the state of the last acknowledged flush
 * or of the one that was under way. This is repeated several times with the same directory. A failed write must end the
 * writer with its exit code.
 *
 * Needs a C compiler (`cc`) and Linux; without them it prints that and does nothing.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { FATAL_EXIT_CODES } from '../../../src/base/platform.ts';
import { SeededRandom } from '../../../test/doubles/seeded-random.ts';
import { readOptions } from '../../harness/options.ts';
import { buildShim, cutPower, type PowerCut } from './power.ts';

const PROGRAM = 'node compat/faults/powercut/run.ts';
const OPTIONS = {
  rounds: { default: 10, doc: 'number of directories, each with a seed of its own' },
  seed: { default: 1, doc: 'the first seed' },
} as const;

const LIVES = 4;
const HERE = fileURLToPath(new URL('.', import.meta.url));

interface Life {
  /** States that the next start may find: the last acknowledged one, then the one under way. */
  readonly allowed: readonly string[];
  readonly acknowledged: number;
}

const evidence = {
  lives: 0,
  acknowledged: 0,
  tornSectors: 0,
  tornNames: 0,
  removed: 0,
  cut: 0,
  kept: 0,
  failedWrites: 0,
};

async function main(): Promise<void> {
  const { rounds, seed: first } = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
  const work = realpathSync(mkdtempSync(join(tmpdir(), 'kahuna-powercut-')));
  const shim = buildShim(work);
  for (let seed = first; seed < first + rounds; seed++) {
    try {
      await round(join(work, `round-${seed}`), shim, seed);
    } catch (error) {
      console.error(`FAILED with seed ${seed}; files are in ${work}; again: ${PROGRAM} --rounds 1 --seed ${seed}`);
      throw error;
    }
  }
  rmSync(work, { recursive: true });
  console.log(`power cuts: ${rounds} directories survived`, evidence);
  for (const [what, count] of Object.entries(evidence))
    if (count === 0 && rounds >= 10) throw new Error(`no evidence: ${what} is 0`);
}

async function round(root: string, shim: string, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const data = join(root, 'data');
  const shadow = join(root, 'shadow');
  mkdirSync(data, { recursive: true });
  mkdirSync(shadow);
  let allowed: readonly string[] = ['0-0'];
  for (let life = 0; life < LIVES; life++) {
    const fails = random.chance(0.3);
    const child = spawn(process.execPath, [join(HERE, 'writer.ts'), join(data, 'log'), String(random.u32())], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {
        ...process.env,
        LD_PRELOAD: shim,
        POWERCUT_ROOT: data,
        POWERCUT_SHADOW: shadow,
        POWERCUT_FAIL: fails ? String(3 + random.below(200)) : '0',
        UV_USE_IO_URING: '0',
      },
    });
    const lived = await live(child, { allowed, fails, killAfterMs: random.below(250), dies: random.chance(0.15) });
    allowed = lived.allowed;
    evidence.lives++;
    evidence.acknowledged += lived.acknowledged;
    const cut: PowerCut = cutPower({ root: data, shadow, random });
    for (const what of ['tornSectors', 'tornNames', 'removed'] as const) evidence[what] += cut[what];
  }
}

/** Follows a writer until its end. */
async function live(
  child: ChildProcess,
  plan: {
    readonly allowed: readonly string[];
    readonly fails: boolean;
    readonly killAfterMs: number;
    readonly dies: boolean;
  },
): Promise<Life> {
  let allowed = [...plan.allowed];
  let acknowledged = 0;
  const seen: { fatal: string | null; found: string | null } = { fatal: null, found: null };
  const exited = new Promise<{ code: number | null; signal: NodeJS.Signals | null }>((resolve) =>
    child.once('exit', (code, signal) => resolve({ code, signal })),
  );
  if (child.stdout === null) throw new Error('the writer has no output');
  const lines = createInterface({ input: child.stdout });
  const closed = once(lines, 'close');
  // Some writers are killed while they still open the log.
  if (plan.dies) void delay(250 + plan.killAfterMs).then(() => child.kill('SIGKILL'));
  lines.on('line', (line) => {
    const [event, hash = ''] = line.split(' ');
    if (event === 'fatal') seen.fatal = line;
    if (event === 'open') {
      seen.found = hash;
      if (!plan.dies && !plan.fails) void delay(plan.killAfterMs).then(() => child.kill('SIGKILL'));
    }
    if (event === 'issue') allowed.push(hash);
    if (event === 'ack') {
      acknowledged++;
      allowed = [hash];
    }
    if (event === 'open') {
      const position = plan.allowed.indexOf(hash);
      if (plan.allowed.length > 1) evidence[position === 0 ? 'cut' : 'kept']++;
      allowed = [hash];
    }
  });
  const { code, signal } = await exited;
  const end = code === null ? String(signal) : `exit code ${code}`;
  await closed;
  const { fatal, found } = seen;
  if (found !== null && !plan.allowed.includes(found))
    throw new Error(`found ${found}, allowed were ${plan.allowed.join(', ')}`);
  if (fatal !== null && !plan.fails) throw new Error(`the writer ended itself: ${fatal}`);
  if (fatal !== null) {
    evidence.failedWrites++;
    // The signal may arrive between the writer's last line and its exit.
    const isOurs = plan.dies && signal === 'SIGKILL';
    if (code !== FATAL_EXIT_CODES.logWrite && !isOurs) throw new Error(`ended with ${end} after: ${fatal}`);
  }
  if (found === null && fatal === null && !plan.dies)
    throw new Error(`the writer ended with ${end} before it had opened its log`);
  return { allowed, acknowledged };
}

await main();
