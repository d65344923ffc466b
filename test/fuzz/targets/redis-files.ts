/** What comes from a Redis: the argument of RESTORE, and the snapshots and logged commands of an import. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { atOnce } from '../../../src/base/in-steps.ts';
import { readChange } from '../../../src/migrate/change-reader.ts';
import { Suspension } from '../../../src/migrate/expiries.ts';
import { Input, InputEnded } from '../../../src/migrate/input.ts';
import { flushedSlotsOf } from '../../../src/migrate/slot-flushes.ts';
import { readSnapshot, unsupportedTypeOf } from '../../../src/migrate/snapshot-reader.ts';
import { replacedKeyOf, translate } from '../../../src/migrate/translate.ts';
import { isMalformed } from '../../../src/values/rdb/malformed.ts';
import { readDump } from '../../../src/values/rdb/reader.ts';
import { ARRAY_DUMP, FOREIGN_RDB } from '../../migrate/foreign-types.ts';
import { HASH_OF_VALKEY_9, STREAM_OF_REDIS_8 } from '../../migrate/newer-dumps.ts';
import type { FuzzTarget } from '../target.ts';
import { refusedOr } from './round-trip.ts';

const LOGGED = [
  'XADD k ACKED IDMP p i MAXLEN = 5 LIMIT 9 1-1 f v',
  'XADD k IDMPAUTO p 1-1 f v',
  'HSETEX k FIELDS 1 f v PXAT 5',
  'MSETEX 1 k v XX EX 5',
  'COPY a b DB 1 REPLACE',
  'TRIMSLOTS RANGES 1 0 5',
];

function fileOf(header: string, dump: Buffer): Buffer {
  const key = [dump.subarray(0, 1), Buffer.from('\x01k'), dump.subarray(1, -10)];
  return Buffer.concat([Buffer.from(header), ...key, Buffer.of(255), Buffer.alloc(8)]);
}

function inputOf(bytes: Buffer, chunkBytes: number): Input {
  let at = 0;
  return new Input(async () => (at >= bytes.length ? null : bytes.subarray(at, (at += chunkBytes))));
}

async function recordsOf(input: Input): Promise<unknown[]> {
  const records: unknown[] = [];
  try {
    for await (const record of readSnapshot(input)) records.push(record);
  } catch (error) {
    if (!isMalformed(error) && !(error instanceof InputEnded)) throw error;
    records.push(String(error));
  }
  return records;
}

const dump: FuzzTarget = {
  name: 'dump',
  about: 'a dump is read to its last element, or refused',
  seeds: () => [
    STREAM_OF_REDIS_8,
    HASH_OF_VALKEY_9,
    ARRAY_DUMP,
    Buffer.concat([Buffer.from('f30101000000010500', 'hex'), STREAM_OF_REDIS_8]),
  ],
  open: () => ({
    run: (input) => {
      unsupportedTypeOf(input);
      refusedOr(() => {
        const value = atOnce(readDump(input));
        if (value.type === 'string') return [];
        if (value.type === 'stream') return [...value.stream.entries];
        if (value.type === 'hash') return [...value.fields];
        return value.type === 'list' ? [...value.elements] : [...value.members];
      });
    },
  }),
};

const rdbFile: FuzzTarget = {
  name: 'rdb-file',
  about: 'an RDB file has the same records, or the same error, however it is cut',
  seeds: () => [
    readFileSync(new URL('../../migrate/redis-7.2.rdb', import.meta.url)),
    FOREIGN_RDB,
    fileOf('REDIS0014', STREAM_OF_REDIS_8),
    fileOf('VALKEY080', HASH_OF_VALKEY_9),
  ],
  bytesMax: 1024,
  cost: 5,
  open: () => ({
    run: async (input) => {
      assert.deepEqual(await recordsOf(inputOf(input, 7)), await recordsOf(inputOf(input, input.length)));
    },
  }),
};

const loggedCommand: FuzzTarget = {
  name: 'logged-command',
  about: 'the words of a logged command are translated or refused',
  seeds: () => LOGGED.map((line) => Buffer.from(line)),
  words: [...new Set(LOGGED.join(' ').split(' ')), ' ', 'RESTORE', 'HPEXPIREAT', 'XTRIM', 'SET', 'IFEQ', '-1', '*'],
  cost: 2,
  open: () => ({
    run: async (input) => {
      const words = input.toString('latin1').split(' ');
      const log = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}*1\r\n$4\r\nEXEC\r\n`;
      const reader = inputOf(Buffer.from(log, 'latin1'), log.length);
      for (const command of await reader.read(readChange(reader))) {
        refusedOr(() => flushedSlotsOf(command) ?? [translate(command, new Suspension()), replacedKeyOf(command, 0)]);
      }
    },
  }),
};

export const redisFileTargets: readonly FuzzTarget[] = [dump, rdbFile, loggedCommand];
