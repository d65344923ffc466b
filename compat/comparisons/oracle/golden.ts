/**
 * Compares the golden files of test/commands with real servers, or records their replies. Run by hand, never by the
 * suite:
 *
 *   node compat/comparisons/oracle/golden.ts                           prints every difference
 *   node compat/comparisons/oracle/golden.ts --only hashes --write     puts the server's replies into hashes.txt
 *
 * The first line of a file names its server, as in `# Replies of valkey-server 9.1.0`. Redis 8 and Valkey 9 are
 * installed if necessary, and an older Redis must be on PATH. Scenarios marked !kahuna are skipped.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { type Socket, connect } from 'node:net';
import { showBulk } from '../../../test/commands/client.ts';
import { type Target, linesOf, parseScenarios, preambleOf, replay } from '../../../test/commands/golden.ts';
import { provide } from '../../harness/conda.ts';
import { readNames, readOptions } from '../../harness/options.ts';
import { startRedis } from '../../harness/redis.ts';
import { requireTool } from '../../harness/tools.ts';

const PROGRAM = 'node compat/comparisons/oracle/golden.ts';
const OPTIONS = {
  only: { default: '', doc: 'the files, without .txt, separated by commas; all if empty' },
  write: { default: false, doc: 'record the replies instead of comparing them' },
} as const;

class Redis implements Target {
  readonly #socket: Socket;
  #received = Buffer.alloc(0);
  #waiting: ((text: string) => void) | null = null;

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1');
    this.#socket.on('data', (chunk) => {
      this.#received = Buffer.concat([this.#received, chunk]);
      const parsed = parseReply(this.#received, 0);
      if (parsed === null || this.#waiting === null) return;
      this.#received = this.#received.subarray(parsed.end);
      const waiting = this.#waiting;
      this.#waiting = null;
      waiting(parsed.text);
    });
  }

  run(words: readonly string[]): Promise<string> {
    const parts = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    this.#socket.write(Buffer.from(`*${words.length}\r\n${parts.join('')}`, 'latin1'));
    return new Promise((resolve) => {
      this.#waiting = resolve;
    });
  }

  async reset(): Promise<void> {
    await this.run(['SELECT', '0']);
    await this.run(['FLUSHALL']);
  }

  async select(database: number): Promise<void> {
    await this.run(['SELECT', String(database)]);
  }

  async putOther(key: string): Promise<void> {
    await this.run(['RPUSH', key, 'element']);
  }

  wait(ms: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, ms));
  }

  close(): void {
    this.#socket.destroy();
  }
}

interface Parsed {
  readonly text: string;
  readonly end: number;
}

/** One RESP2 reply as text (see client.ts), or null if it is incomplete. */
function parseReply(bytes: Buffer, start: number): Parsed | null {
  const lineEnd = bytes.indexOf('\r\n', start);
  if (lineEnd === -1) return null;
  const head = bytes.toString('latin1', start, lineEnd);
  const end = lineEnd + 2;
  const count = Number(head.slice(1));
  if (head[0] === '$') {
    if (count === -1) return { text: 'nil', end };
    if (bytes.length < end + count + 2) return null;
    return { text: showBulk(bytes.toString('latin1', end, end + count)), end: end + count + 2 };
  }
  if (head[0] === '*') return count === -1 ? { text: 'nil*', end } : parseItems(bytes, end, count);
  return { text: head, end };
}

function parseItems(bytes: Buffer, start: number, count: number): Parsed | null {
  const items: string[] = [];
  let end = start;
  for (let i = 0; i < count; i++) {
    const item = parseReply(bytes, end);
    if (item === null) return null;
    items.push(item.text);
    end = item.end;
  }
  return { text: `[${items.join(', ')}]`, end };
}

const FOLDER = new URL('../../../test/commands/golden/', import.meta.url);
const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
const families = readdirSync(FOLDER).map((file) => file.replace(/\.txt$/, ''));
for (const family of readNames(PROGRAM, options.only, families)) {
  const path = new URL(`${family}.txt`, FOLDER);
  const text = readFileSync(path, 'latin1');
  const binary = serverFor(family, text);
  if (binary === null) continue;
  const server = await startRedis({ binary, durable: false, args: ['--rdbcompression', 'no'] });
  const redis = new Redis(server.endpoints[0]?.port ?? 0);
  const blocks: string[] = [];
  for (const scenario of parseScenarios(text)) {
    const known = linesOf(scenario);
    const lines = scenario.isOwn ? known : await replay(scenario, redis);
    blocks.push(lines.join('\n'));
    if (!options.write) reportDifferences(`${family}: ${scenario.title}`, lines, known);
  }
  if (options.write) writeFileSync(path, `${preambleOf(text)}${blocks.join('\n').trimEnd()}\n`, 'latin1');
  redis.close();
  await server.stop();
}

/** The program that the first line of a file names. Null if it names none. */
function serverFor(family: string, text: string): string | null {
  const [, name, version] = /^# Replies of (redis|valkey)-server (\d+\.\d+)/.exec(text) ?? [];
  if (version === undefined) return null;
  if (name === 'valkey') return provide('valkey-9');
  if (version.startsWith('8.')) return provide('redis-8');
  const binary = requireTool('redis-server');
  if (execFileSync(binary, ['--version']).includes(`v=${version}.`)) return binary;
  throw new Error(`${family} needs version ${version} of redis-server on PATH`);
}

function reportDifferences(title: string, lines: readonly string[], known: readonly string[]): void {
  for (const [at, line] of lines.entries()) {
    const expected = known[at] ?? '';
    if (line !== expected) console.log(`${title}\n  ${lines[at - 1] ?? ''}\n  Redis ${line}\n  file  ${expected}`);
  }
}
