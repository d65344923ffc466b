/** Replays the redis-cli transcripts of one page on nodes in virtual time. examples.test.ts describes the notation. */
import assert from 'node:assert/strict';
import { runTask, withBuffers } from '../../src/backup/tasks.ts';
import { splitQuotedWords } from '../../src/base/quoted-words.ts';
import { formatForPeople } from '../../src/bin/cli-format.ts';
import { defaultValues, findSetting, withText } from '../../src/config/live.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import type { BackupRunner } from '../../src/server/backups/runner.ts';
import { MemoryTarget } from '../backup/memory-target.ts';
import { SmallCluster, type TestClient } from '../node/small-cluster.ts';
import { type CodeBlock, parseMarkdown } from './markdown.ts';

export const PROMPT = /^127\.0\.0\.1:(6379|700\d)(?:\[\d+\])?(?:\(TX\)|\(subscribed mode\))?> (.*)$/;
/** Timestamps, and the ids of transactions and of stream entries. */
const ALWAYS_VARYING = String.raw`\d{16}|(?<=")\d+\.\d{4,}\.\d+(?=")|\d{13}-\d+`;
/** Time for messages to arrive, and for a command to show that it blocks. */
const SETTLE_MS = 50;

function isTranscript({ lines, directives }: CodeBlock): boolean {
  if (directives.some((directive) => /^skip\b/.test(directive))) return false;
  return directives.some((directive) => /^continued\b/.test(directive)) || lines.some((line) => PROMPT.test(line));
}

export function transcriptsIn(page: string): CodeBlock[] {
  return parseMarkdown(page).blocks.filter(isTranscript);
}

/** Rejects at the first reply that differs from the page. */
export async function replay(path: string, blocks: readonly CodeBlock[]): Promise<void> {
  let session: Session | undefined;
  for (const block of blocks) {
    const options = optionsOf(block, path);
    if (session === undefined || options.start !== null) session = await Session.start(options.start ?? []);
    await session.run(block, options, path);
  }
}

interface Options {
  start: string[] | null;
  connection: string;
  /** For a block without a prompt. */
  port: string;
  readonly stoppedPorts: string[];
  waitMs: number;
  readonly varying: string[];
}

function optionsOf({ directives, line }: CodeBlock, path: string): Options {
  const options: Options = { start: null, connection: '', port: '6379', stoppedPorts: [], waitMs: 0, varying: [] };
  for (const directive of directives) {
    const [name, ...words] = splitQuotedWords(directive) ?? [];
    if (name === 'start') options.start = words;
    else if (name === 'connection') options.connection = words[0];
    else if (name === 'wait') options.waitMs = Number(words[0]);
    else if (name === 'varies') options.varying.push(...words);
    else if (name === 'stop') options.stoppedPorts.push(...words);
    else if (name === 'continued') options.port = words[0] ?? options.port;
    else assert.fail(`${path}:${line} has an unknown directive: ${directive}`);
  }
  return options;
}

function nodeIndexOf(port: string): number {
  return port === '6379' ? 0 : Number(port) - 7001;
}

/** Runs the tasks of KAHUNA.BACKUP in this thread. All places are one target in memory. */
function createBackupRunner({ time }: SmallCluster): BackupRunner {
  const target = new MemoryTarget();
  return (task, ask) => {
    const call = async (...argv: readonly string[]) => withBuffers(await ask(argv));
    return {
      result: runTask(task, target, { clock: time, timers: time, call }),
      stop: () => assert.fail('a transcript cannot stop a backup'),
    };
  };
}

/** One cluster, and the connections that a page has opened to it. */
class Session {
  readonly #cluster: SmallCluster;
  readonly #nodes: readonly RunningNode[];
  readonly #clients = new Map<string, TestClient>();
  /** The actual value for each varying value of the page. */
  readonly #actual = new Map<string, string>();

  private constructor(cluster: SmallCluster, nodes: readonly RunningNode[]) {
    this.#cluster = cluster;
    this.#nodes = nodes;
  }

  /** `words` are pairs such as `--partitions 4`. */
  static async start(words: readonly string[]): Promise<Session> {
    let nodeCount = 1;
    const values: Partial<SettingValues> = {};
    for (let i = 0; i < words.length; i += 2) {
      if (words[i] === '--nodes') {
        nodeCount = Number(words[i + 1]);
        continue;
      }
      const name = findSetting(words[i].replace(/^--/, ''));
      assert.ok(name !== undefined, `${words[i]} is not a setting`);
      Object.assign(values, { [name]: withText(defaultValues(), name, words[i + 1])[name] });
    }
    const members = Array.from({ length: nodeCount }, (_, i) => `n${i + 1}`);
    const cluster = new SmallCluster({ members, values });
    const backupRunner = createBackupRunner(cluster);
    const nodes = [];
    for (const name of members) nodes.push(await cluster.start(name, {}, {}, { backupRunner }));
    await cluster.ready(...nodes);
    return new Session(cluster, nodes);
  }

  async run({ lines, line: firstLine }: CodeBlock, options: Options, path: string): Promise<void> {
    const { time } = this.#cluster;
    for (const port of options.stoppedPorts) await this.#cluster.finished(this.#nodes[nodeIndexOf(port)].close(0));
    await time.pass(options.waitMs);
    const varying = new RegExp(
      `(?<!\\w)(${[...options.varying.map(RegExp.escape), ALWAYS_VARYING].join('|')})(?!\\w)`,
      'g',
    );
    const starts = [...lines.keys()].filter((i) => i === 0 || PROMPT.test(lines[i]));
    for (const [n, start] of starts.entries()) {
      const [, port = options.port, command] = PROMPT.exec(lines[start]) ?? [];
      const shown = lines.slice(command === undefined ? start : start + 1, starts[n + 1]).filter((line) => line !== '');
      const where = `${path}:${firstLine + 1 + start} ${lines[start]}`;
      const client = await this.#client(options.connection, port);
      const argv = splitQuotedWords((command ?? '').replace(varying, (value) => this.#actual.get(value) ?? value));
      assert.ok(argv !== null, `${where}: unbalanced quotes`);
      if (argv.length > 0) client.send(...argv);
      if (shown.length > 0) await time.until(() => client.replies.length > 0);
      await time.pass(SETTLE_MS);
      const output = client.take().map((reply) => formatForPeople(reply, argv).replaceAll('\r', ''));
      this.#compare(output.join('').replace(/\n+/g, '\n'), shown, varying, where);
    }
  }

  async #client(connection: string, port: string): Promise<TestClient> {
    const node = `n${nodeIndexOf(port) + 1}`;
    assert.ok(this.#cluster.members.includes(node), `port ${port} needs the directive "start --nodes 3"`);
    const client = this.#clients.get(`${node} ${connection}`) ?? (await this.#cluster.client(node));
    this.#clients.set(`${node} ${connection}`, client);
    return client;
  }

  #compare(output: string, shown: readonly string[], varying: RegExp, where: string): void {
    const values: string[] = [];
    const patterns = shown.map((line) => {
      if (/^ *(?:\.\.\.|…)$/.test(line)) return '(?:.*\\n)*?';
      // Splitting at a capturing group leaves the varying values at the odd positions.
      const pieces = line.split(varying).map((piece, i) => {
        if (i % 2 === 0) return RegExp.escape(piece);
        const known = this.#actual.get(piece);
        if (known !== undefined && new RegExp(`^(?:${ALWAYS_VARYING})$`).test(piece)) return RegExp.escape(known);
        values.push(piece);
        return '([^\\s"]+)';
      });
      return `${pieces.join('')}\\n`;
    });
    const match = new RegExp(`^${patterns.join('')}$`).exec(output);
    assert.ok(match !== null, `${where}\nThe page shows:\n${shown.join('\n')}\nThe server answers:\n${output}`);
    for (const [i, value] of values.entries()) this.#actual.set(value, match[i + 1]);
  }
}
