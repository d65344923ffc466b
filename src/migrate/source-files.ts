/**
 * Finds and reads the files of a Redis: an RDB file, an append-only file, or those that a manifest lists (aof.c, Redis
 * 7).
 */
import { existsSync } from 'node:fs';
import { type FileHandle, open, readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import { splitQuotedWords } from '../base/quoted-words.ts';
import { malformed } from '../values/rdb/malformed.ts';
import { type LoggedCommand, readChange } from './change-reader.ts';
import { Input, InputEnded } from './input.ts';
import { readSnapshot, type SnapshotRecord } from './snapshot-reader.ts';
import { printable } from './words.ts';

/** Stays open, so that each reading sees the same bytes, also if Redis replaces the file or appends to it. */
export interface SourceFile {
  readonly path: string;
  readonly handle: FileHandle;
  readonly size: number;
}

export interface FileItem {
  readonly content: SnapshotRecord | { readonly kind: 'change'; readonly commands: readonly LoggedCommand[] };
  /** The position after it. */
  readonly end: number;
}

/** An append-only file ends within a command or a transaction, as after a crash. */
export class Truncated extends Error {
  readonly validSize: number;

  constructor(path: string, validSize: number) {
    super(`${printable(path)} ends within the change that begins at byte ${validSize}`);
    this.validSize = validSize;
  }
}

const CHUNK_BYTES = 256 * 1024;
const MANIFEST_BYTES_MAX = 1024 * 1024;

/** The paths in the order of loading. */
export async function findSourceFiles(path: string): Promise<string[]> {
  if (!(await stat(path)).isDirectory()) return path.endsWith('.manifest') ? readManifest(path) : [path];
  const [manifest, other] = (await readdir(path)).filter(
    (name) => name.endsWith('.manifest') && !name.startsWith('temp-'),
  );
  if (manifest !== undefined && other === undefined) return readManifest(join(path, manifest));
  throw new Error(`${path} must have exactly one manifest; name Redis's appendonlydir, or a file`);
}

/** The manifest that lists this file among others, by the names that Redis gives them; null if there is none. */
export function findManifestOf(path: string): string | null {
  const prefix = /^(.+)\.\d+\.(?:base\.rdb|base\.aof|incr\.aof)$/.exec(path)?.[1];
  return prefix !== undefined && existsSync(`${prefix}.manifest`) ? `${prefix}.manifest` : null;
}

export async function openSourceFile(path: string): Promise<SourceFile> {
  if (!(await stat(path)).isFile()) throw new Error(`${printable(path)} is not a regular file`);
  const handle = await open(path);
  return { path, handle, size: (await handle.stat()).size };
}

/** Errors name the file and the position. */
export async function* readSourceFile(file: SourceFile): AsyncGenerator<FileItem, void, void> {
  if (file.size === 0) return;
  const input = inputOf(file);
  let changeStart: number | undefined;
  try {
    const first = String.fromCharCode(await input.read(input.peek()));
    if (!'RV*#'.includes(first)) throw malformed('it is neither an RDB file nor an append-only file');
    if ('RV'.includes(first)) for await (const content of readSnapshot(input)) yield { content, end: input.position };
    while (input.position < file.size) {
      changeStart = input.position;
      const commands = await input.read(readChange(input));
      yield { content: { kind: 'change', commands }, end: input.position };
    }
  } catch (error) {
    if (error instanceof InputEnded && changeStart !== undefined) throw new Truncated(file.path, changeStart);
    throw new Error(`${printable(file.path)}, at byte ${input.position}: ${messageOf(error)}`, { cause: error });
  }
}

function inputOf({ handle, size }: SourceFile): Input {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  let position = 0;
  return new Input(async () => {
    const { bytesRead } = await handle.read(chunk, 0, Math.min(CHUNK_BYTES, size - position), position);
    position += bytesRead;
    return bytesRead === 0 ? null : chunk.subarray(0, bytesRead);
  }, size);
}

/** Lines are `file NAME seq N type T`, with the types b (base), i (incremental) and h (replaced). */
async function readManifest(path: string): Promise<string[]> {
  if ((await stat(path)).size > MANIFEST_BYTES_MAX) throw new Error(`${path} is too long for a manifest`);
  const bases: string[] = [];
  const increments: string[] = [];
  for (const [at, line] of (await readFile(path, 'latin1')).split('\n').entries()) {
    if (line.trim() === '' || line.startsWith('#')) continue;
    const words = (splitQuotedWords(line) ?? []).map((word) => Buffer.from(word, 'latin1').toString());
    const valueOf = (key: string): string => words.find((_, i) => i % 2 === 1 && words[i - 1] === key) ?? '';
    const [name, type] = [valueOf('file'), valueOf('type')];
    if (name === '' || name !== basename(name) || !/^[bih]$/.test(type) || (type === 'b' && bases.length > 0)) {
      throw new Error(`${path} is damaged in line ${at + 1}`);
    }
    if (type !== 'h') (type === 'b' ? bases : increments).push(join(dirname(path), name));
  }
  return [...bases, ...increments];
}
