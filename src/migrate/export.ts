/**
 * Writes the keys at one point in time as an RDB file (values/rdb/format.ts). The file gets its name only when it is
 * complete, and has been read back.
 */
import { randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { messageOf } from '../base/errors.ts';
import { atOnce } from '../base/in-steps.ts';
import { FOOTER_BYTES, OPCODES, VERSION, VERSION_MAX, VERSION_OF_FIELD_TTL } from '../values/rdb/format.ts';
import { versionOf } from '../values/rdb/reader.ts';
import { hasExpiringFields, inFormsOf7_0, VERSION_7_0, withFieldExpiries } from '../values/rdb/rewrite.ts';
import { DumpWriter } from '../values/rdb/writer.ts';
import { type Connection, sumOf } from './connection.ts';
import type { ImportJob } from './loader.ts';
import { choosePointInTime, withoutRepeats } from './point-in-time.ts';
import { retryOn } from './retry.ts';
import { mustSeeAllOfKahuna } from './server-check.ts';
import { openSourceFile, readSourceFile } from './source-files.ts';
import { counted, printable } from './words.ts';
import { Crc64 } from '../base/hashes.ts';

const VERSIONS = { '7.0': VERSION_7_0, '7.2': VERSION, '7.4': VERSION_OF_FIELD_TTL, '8.8': VERSION_MAX } as const;

export interface ExportOptions {
  /** The oldest Redis that is to load the file. */
  readonly redis: keyof typeof VERSIONS;
  readonly force: boolean;
}

type Write = (parts: readonly Uint8Array[]) => Promise<void>;

const LEASE_MS = 300_000;
/** This many values are in memory at a time. */
const KEYS_PER_BATCH = 64;

/** Returns a human-readable summary. */
export async function exportFile(job: ImportJob, path: string, options: ExportOptions): Promise<string> {
  const present = statSync(path, { throwIfNoEntry: false });
  if (present?.isFile() === false) throw new Error(`${path} is not a regular file.`);
  if (present !== undefined && !options.force) throw new Error(`${path} exists. --force replaces it.`);
  const partial = `${path}.${randomUUID()}.partial`;
  try {
    const count = await writeWithChecksum(partial, (write) => writePointInTime(job, VERSIONS[options.redis], write));
    await mustHaveKeys(partial, count);
    await rename(partial, path);
    return `Exported ${counted(count, 'key')} to ${path}, for Redis ${options.redis} and later.`;
  } catch (error) {
    await rm(partial, { force: true });
    throw new Error(`${messageOf(error)}. No file was written.`, { cause: error });
  }
}

/** Reads the file as an import does, which checks its structure and its checksum. */
async function mustHaveKeys(path: string, expectedCount: number): Promise<void> {
  const file = await openSourceFile(path);
  try {
    let count = 0;
    for await (const { content } of readSourceFile(file)) if (content.kind === 'key') count++;
    if (count !== expectedCount) throw new Error(`The file has ${counted(count, 'key')} in place of ${expectedCount}`);
  } finally {
    await file.handle.close();
  }
}

async function writeWithChecksum<T>(path: string, fill: (write: Write) => Promise<T>): Promise<T> {
  const file = await open(path, 'wx', 0o600);
  try {
    const sum = new Crc64();
    const result = await fill((parts) => {
      const bytes = Buffer.concat(parts);
      sum.add(bytes);
      return file.appendFile(bytes);
    });
    await file.appendFile(sum.digest());
    await file.sync();
    return result;
  } finally {
    await file.close();
  }
}

async function writePointInTime(
  { kahuna, progress, signal }: ImportJob,
  version: number,
  write: Write,
): Promise<number> {
  // If the reply is lost, the first hold stays until its lease ends.
  const acquire = ['ACQUIRE', `export-${randomUUID()}`, 0, 'PX', LEASE_MS];
  const check = (): Promise<void> => mustSeeAllOfKahuna(kahuna);
  const [, id] = await retryOn(kahuna, () => kahuna.call<[Buffer, string]>('KAHUNA.HOLD', ...acquire), signal, check);
  const renew = (): Promise<string> => kahuna.call('KAHUNA.HOLD', 'RENEW', id, 'PX', LEASE_MS);
  // A hold that has expired shows as HISTORYGONE in the next read.
  const renewal = setInterval(() => {
    renew().catch((error: unknown) => progress.say(messageOf(error)));
  }, LEASE_MS / 5);
  try {
    // A new connection may lead to another node, or to a restored cluster, which has no holds.
    const verify = async (): Promise<void> => {
      await check();
      if ((await renew()) !== '1') throw new Error('The hold of this export has expired or was released');
    };
    const { timestamp, sizes, lagMs } = await retryOn(kahuna, () => choosePointInTime(kahuna), signal, verify);
    const libraries = await retryOn(kahuna, () => kahuna.call<Buffer>('FUNCTION', 'DUMP'), signal, verify);
    await write([Buffer.from(`REDIS${String(version).padStart(4, '0')}`), libraries.subarray(0, -FOOTER_BYTES)]);
    const enter = async (database: number): Promise<void> => {
      await verify();
      await kahuna.call('KAHUNA.ASOF', timestamp);
      await kahuna.call('SELECT', database);
    };
    const report = progress.step('Exporting', 'key');
    let count = 0;
    for (const database of sizes.keys()) {
      const read = <T>(work: () => Promise<T>): Promise<T> => retryOn(kahuna, work, signal, () => enter(database));
      await retryOn(kahuna, () => enter(database), signal);
      // Empty databases are not named, since Redis may have fewer.
      const heading = [encoded(OPCODES.database, (writer) => writer.length(database))];
      for await (const page of withoutRepeats(kahuna.scan(['SCAN'], read))) {
        while (page.length > 0) {
          signal.throwIfAborted();
          const keys = page.splice(0, KEYS_PER_BATCH);
          const records = await read(() => recordsOf(kahuna, keys, version, lagMs));
          await write([...heading.splice(0), ...records.flat()]);
          count += records.length;
        }
        report(count, count / sumOf([...sizes.values()]));
      }
    }
    await write([Uint8Array.of(OPCODES.end)]);
    return count;
  } finally {
    clearInterval(renewal);
    await kahuna
      .call('KAHUNA.HOLD', 'RELEASE', id)
      .catch((error: unknown) =>
        progress.say(`${messageOf(error)}. The hold will be released when its lease expires.`),
      );
  }
}

/** The pieces of each key's record. */
async function recordsOf(
  kahuna: Connection,
  keys: readonly Buffer[],
  version: number,
  lagMs: number,
): Promise<Uint8Array[][]> {
  const [dumps, times] = await Promise.all([
    kahuna.pipeline<Buffer | null>(keys.map((key) => ['DUMP', key])),
    kahuna.pipeline<string>(keys.map((key) => ['PEXPIRETIME', key])),
  ]);
  return keys.flatMap((key, at) => {
    const found = dumps[at] ?? null;
    // A hash whose last field had expired.
    if (found === null) return [];
    if (hasExpiringFields(found) && version < VERSION_OF_FIELD_TTL) {
      throw new Error(`The hash "${printable(key)}" has fields that expire, which need --redis 7.4`);
    }
    if (versionOf(found) > Math.max(version, VERSION_OF_FIELD_TTL)) {
      throw new Error(`The stream "${printable(key)}" has the state of IDMP or XNACK, which needs --redis 8.8`);
    }
    const shifted = lagMs !== 0 && hasExpiringFields(found) ? withFieldExpiries(found, (ms) => ms + lagMs) : found;
    const dump = version === VERSION_7_0 ? inFormsOf7_0(shifted) : shifted;
    const atMs = Number(times[at]);
    const expiry = atMs < 0 ? [] : [encoded(OPCODES.expiryMs, (writer) => writer.time(atMs + lagMs))];
    return [[...expiry, encoded(dump[0] ?? 0, (writer) => writer.blob(key)), dump.subarray(1, -FOOTER_BYTES)]];
  });
}

function encoded(opcode: number, fill: (writer: DumpWriter) => void): Uint8Array {
  const writer = new DumpWriter(opcode, 0);
  fill(writer);
  return atOnce(writer.finish()).subarray(0, -FOOTER_BYTES);
}
