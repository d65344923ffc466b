/** Builds and starts the programs of the guides as they stand there. The first line of each block names its file. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { parseMarkdown } from '../../../test/docs/markdown.ts';
import { provide } from '../../harness/conda.ts';
import { type KahunaNode, PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { ServerProcess, temporaryFolder } from '../../harness/process.ts';
import { requireTool } from '../../harness/tools.ts';
import { buildGo, provideGoRedis } from '../failover/go-libraries.ts';

const GUIDES = ['docs/guides/lock-libraries.md'];

export const LANGUAGES = ['python', 'go', 'java'] as const;
export type Language = (typeof LANGUAGES)[number];
type ProgramName = 'report' | 'scheduler';
type Commands = Readonly<Record<ProgramName, readonly string[]>>;

/** Each gets the folder with its sources. */
const BUILD: Readonly<Record<Language, (cwd: string) => Commands>> = {
  python: (cwd) => {
    const command = (name: ProgramName): string[] => [requireTool('python3-redis'), join(cwd, `${name}.py`)];
    return { report: command('report'), scheduler: command('scheduler') };
  },
  go: (cwd) => {
    provideGoRedis();
    const command = (name: ProgramName): string[] => {
      const sources = ['lock.go', `${name}.go`].map((file) => join(cwd, file));
      buildGo(provide('go'), join(cwd, name), sources);
      return [join(cwd, name)];
    };
    return { report: command('report'), scheduler: command('scheduler') };
  },
  java: (cwd) => {
    execFileSync(requireTool('javac'), ['--release', '17', 'Lock.java', 'Report.java', 'Scheduler.java'], { cwd });
    const command = (name: string): string[] => [requireTool('java'), '-cp', cwd, name];
    return { report: command('Report'), scheduler: command('Scheduler') };
  },
};

export class Programs {
  readonly #folder = temporaryFolder('lock-programs');
  readonly #commands: ReadonlyMap<Language, Commands>;
  readonly #started: ServerProcess[] = [];

  constructor() {
    const blocks = GUIDES.flatMap((guide) =>
      parseMarkdown(readFileSync(join(PROJECT_FOLDER, guide), 'utf8')).blocks.map((block) => ({ ...block, guide })),
    );
    const build = (language: Language): Commands => {
      const cwd = join(this.#folder, language);
      mkdirSync(cwd, { recursive: true });
      for (const { guide, lines, line } of blocks.filter((block) => block.language === language)) {
        const file = /^(?:#|\/\/) (\w+\.\w+)$/.exec(lines[0])?.[1];
        assert.ok(file !== undefined, `${guide}:${line} does not name its file`);
        writeFileSync(join(cwd, file), `${lines.join('\n')}\n`);
      }
      return BUILD[language](cwd);
    };
    this.#commands = new Map(LANGUAGES.map((language) => [language, build(language)]));
  }

  /** It connects to the first of the nodes. A scheduler is named after its language. */
  start(language: Language, name: ProgramName, nodes: readonly KahunaNode[]): ServerProcess {
    const [command, ...args] = this.#commands.get(language)?.[name] ?? [];
    const started = ServerProcess.start({
      name: `the ${name} in ${language}`,
      command,
      args: name === 'scheduler' ? [...args, language] : args,
      logFile: join(this.#folder, `${this.#started.length}-${language}-${name}.log`),
      env: { KAHUNA_NODES: addressesOf(nodes).join() },
    });
    this.#started.push(started);
    return started;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#started.map((program) => program.kill()));
  }
}

export function addressesOf(nodes: readonly KahunaNode[]): readonly string[] {
  return nodes.map(({ endpoint }) => `${endpoint.host}:${endpoint.port}`);
}
