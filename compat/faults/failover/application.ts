/**
 * One case as running processes. Its program is the configuration of the guide, followed by a call into `programs/`.
 *
 * The processes append lines to one log. Times are milliseconds since the epoch, and a job's id is its start time.
 *
 *   ok START END   An operation has succeeded, or a job has been worked on.
 *   counted VALUE  The server has acknowledged an increment with this result.
 *   added START    The server has acknowledged a job.
 *   holding        A worker stays inside its job for as long as the file `hold` exists.
 *
 * A program starts an operation every 200 ms, or at once if the last one took longer. It goes on after errors, and
 * fails if it sees a wrong result. When the file `finish` exists, it starts nothing new and exits with code 0.
 */
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

import { provide } from '../../harness/conda.ts';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { describeEnd, ServerProcess } from '../../harness/process.ts';
import type { Case } from './cases.ts';
import { buildGo } from './go-libraries.ts';
import { guideBlock } from './guide.ts';
import { PASSWORD } from './site.ts';

const PROGRAMS = join(import.meta.dirname, 'programs');
/** Debian's packages serve only its own Python. */
const PYTHON = '/usr/bin/python3';
const WORKER_THREADS = 3;
/** A client works again when this many operations have succeeded that began after the fault. */
const STEADY_OPERATIONS = 3;

export type Fault = 'killed' | 'frozen';

type Command = readonly [string, ...string[]];
type Lines = Readonly<Record<'ok' | 'counted' | 'added' | 'holding', number[][]>>;

interface Program {
  readonly file: string;
  readonly ending: string;
  /** The first is the program, and a second one is the framework's own worker. */
  readonly commands: readonly Command[];
}

/** By client and workload. The configuration declares all names that these calls use. */
const GO_CALLS: Readonly<Record<string, string>> = {
  'go-redis count': 'count(func(key string) (int64, error) { return client.Incr(ctx, key).Result() })',
  'go-redis read': 'read(func(key string) (string, error) { return replica.Get(ctx, key).Result() })',
  'redigo count':
    'count(func(key string) (int64, error) { c := pool.Get(); defer c.Close(); return redis.Int64(c.Do("INCR", key)) })',
};

function compileGo(cwd: string): void {
  buildGo(provide('go'), join(cwd, 'main'), [join(cwd, 'main.go'), join(PROGRAMS, 'drive.go')]);
}

function programOf({ name, client, workload }: Case, language: string): Program {
  const subject = workload === 'read' ? 'replica' : 'redis';
  const threads = String(WORKER_THREADS);
  switch (language) {
    case 'js': {
      const url = JSON.stringify(pathToFileURL(join(PROGRAMS, 'drive.mjs')));
      const imports = `import { count, jobs, read, sendMail } from ${url};`;
      const ending = `${imports}\nawait ${workload}(${workload === 'jobs' ? 'queue' : subject});`;
      return { file: 'main.mjs', ending, commands: [[process.execPath, 'main.mjs']] };
    }
    case 'python': {
      const main: Command = [PYTHON, 'main.py'];
      const args = workload === 'jobs' ? "app, __name__ == '__main__'" : subject;
      const ending = `import drive\ndrive.${workload}(${args})`;
      const worker: Command = [
        PYTHON,
        '-m',
        'celery',
        '-A',
        'main',
        'worker',
        '--concurrency',
        '1',
        '--without-mingle',
      ];
      return { file: 'main.py', ending, commands: workload === 'jobs' ? [main, worker] : [main] };
    }
    case 'ruby': {
      const main: Command = ['ruby', 'main.rb'];
      const ending = `require 'drive'\nDrive.${workload}${workload === 'jobs' ? '' : `(${subject})`}`;
      const worker: Command = ['sidekiq', '-r', './main.rb', '-c', threads, '-q', name];
      return { file: 'main.rb', ending, commands: workload === 'jobs' ? [main, worker] : [main] };
    }
    case 'go': {
      const ending = `func main() { ${GO_CALLS[`${client.folder} ${workload}`]} }`;
      return { file: 'main.go', ending, commands: [['./main']] };
    }
    case 'php': {
      const ending = `require '${PROGRAMS}/drive.php';\nDrive\\${workload}();`;
      return { file: 'main.php', ending, commands: [['php', 'main.php']] };
    }
    case 'perl': {
      const ending = `require '${PROGRAMS}/drive.pl';\nDrive::${workload}(\\&connect_to_master);`;
      return { file: 'main.pl', ending, commands: [['perl', 'main.pl']] };
    }
    default:
      throw new Error(`no program for a block in ${language}`);
  }
}

export class Application {
  readonly case: Case;
  /** The times until it worked again, one for each fault. */
  readonly outagesMs: Readonly<Record<Fault, number[]>> = { killed: [], frozen: [] };
  readonly #folder: string;
  readonly #processes: readonly ServerProcess[];
  readonly #parsed: Lines = { ok: [], counted: [], added: [], holding: [] };
  #parsedBytes = 0;
  #holdersBefore = 0;

  constructor(chosen: Case, parentFolder: string) {
    this.case = chosen;
    const cwd = join(parentFolder, chosen.name);
    this.#folder = cwd;
    const blocks = chosen.blocks.map(guideBlock);
    const { file, ending, commands } = programOf(chosen, blocks[0].language);
    mkdirSync(cwd);
    writeFileSync(join(cwd, file), [...blocks.map(({ text }) => text), ending, ''].join('\n'));
    if (blocks[0].language === 'go') compileGo(cwd);
    if (chosen.client.npm !== undefined) {
      symlinkSync(
        join(PROJECT_FOLDER, 'compat/comparisons/clients', chosen.client.folder, 'node_modules'),
        join(cwd, 'node_modules'),
      );
    }
    const env = {
      REDIS_PASSWORD: PASSWORD,
      CASE: chosen.name,
      PYTHONPATH: PROGRAMS,
      PYTHONDONTWRITEBYTECODE: '1',
      RUBYLIB: PROGRAMS,
    };
    this.#processes = commands.map(([command, ...args]) =>
      ServerProcess.start({ name: chosen.name, command, args, cwd, env, logFile: join(cwd, 'log') }),
    );
  }

  /**
   * The longest time without a success since `faultMs`, or null while the client does not work steadily. Operations
   * that began before the fault do not count, because their replies may have been on the way.
   */
  outageMs(faultMs: number): number | null {
    const ends = this.#lines('ok')
      .filter(([startMs]) => startMs > faultMs)
      .map(([, endMs]) => endMs);
    if (ends.length < STEADY_OPERATIONS) return null;
    return Math.max(...ends.map((endMs, index) => endMs - (ends[index - 1] ?? faultMs)));
  }

  /** The highest result of an increment so far. */
  get counter(): number {
    return this.#lines('counted').reduce((highest, [value]) => Math.max(highest, value), 0);
  }

  /** How many of the increments that took the counter from `from` to `to` ran without being acknowledged. */
  extraIncrements(from: number, to: number): number {
    return to - from - this.#lines('counted').filter(([value]) => value > from && value <= to).length;
  }

  hold(): void {
    this.#holdersBefore = this.#lines('holding').length;
    writeFileSync(join(this.#folder, 'hold'), '');
  }

  get isHeld(): boolean {
    return this.#lines('holding').length >= this.#holdersBefore + WORKER_THREADS;
  }

  release(): void {
    rmSync(join(this.#folder, 'hold'));
  }

  finish(): void {
    writeFileSync(join(this.#folder, 'finish'), '');
  }

  get hasFinished(): boolean {
    return this.#processes[0].end?.code === 0;
  }

  /** How a process has failed, or null if none has. */
  get failure(): string | null {
    for (const { end } of this.#processes) if (end !== null && end.code !== 0) return `ended with ${describeEnd(end)}`;
    return null;
  }

  /** Of the jobs that the server has acknowledged. */
  jobCounts(): { readonly added: number; readonly unfinished: number; readonly repeated: number } {
    const added = this.#lines('added').map(([id]) => id);
    const runs = this.#lines('ok').map(([id]) => id);
    const done = new Set(runs);
    return {
      added: added.length,
      unfinished: added.filter((id) => !done.has(id)).length,
      repeated: runs.length - done.size,
    };
  }

  logTail(): string {
    return this.#processes[0].logTail(12);
  }

  /** The numbers of each line that begins with the word. Each part of the log is parsed only once. */
  #lines(word: keyof Lines): readonly (readonly number[])[] {
    const log = readFileSync(join(this.#folder, 'log'));
    const end = log.lastIndexOf('\n') + 1;
    for (const line of log.toString('utf8', this.#parsedBytes, end).split('\n')) {
      const [first, ...numbers] = line.split(' ');
      if (first === 'ok' || first === 'counted' || first === 'added' || first === 'holding')
        this.#parsed[first].push(numbers.map(Number));
    }
    this.#parsedBytes = end;
    return this.#parsed[word];
  }
}
