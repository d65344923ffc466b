/** The components that need no server. Redis 7.2 wrote redis-7.2.rdb: a key of each type, an expiry, and a library. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { readChange } from '../../src/migrate/change-reader.ts';
import { Suspension } from '../../src/migrate/expiries.ts';
import { Input, InputEnded } from '../../src/migrate/input.ts';
import { withoutRepeats } from '../../src/migrate/point-in-time.ts';
import { describeWork } from '../../src/migrate/progress.ts';
import { parseSource } from '../../src/migrate/replica-link.ts';
import { readSnapshot, type SnapshotRecord } from '../../src/migrate/snapshot-reader.ts';
import { translate } from '../../src/migrate/translate.ts';
import { isMalformed } from '../../src/values/rdb/malformed.ts';
import { FOREIGN_RDB, JSON_TYPE } from './foreign-types.ts';
import { logOf } from './tool.ts';

const FILE = readFileSync(new URL('redis-7.2.rdb', import.meta.url));

function inputOf(bytes: Buffer, chunkSize = bytes.length): Input {
  let at = 0;
  return new Input(async () => (at >= bytes.length ? null : bytes.subarray(at, (at += chunkSize))));
}

async function recordsOf(input: Input): Promise<SnapshotRecord[]> {
  const records = [];
  for await (const record of readSnapshot(input)) records.push(record);
  return records;
}

describe('the components of import and export', () => {
  it('finds the same records in a whole file and byte by byte', async () => {
    const records = await recordsOf(inputOf(FILE));
    assert.equal(records.filter(({ kind }) => kind === 'key').length, 8);
    assert.deepEqual(await recordsOf(inputOf(FILE, 1)), records);
  });

  it('refuses a file that is cut or changed at any byte', async () => {
    for (let at = 0; at < FILE.length; at++) {
      await assert.rejects(recordsOf(inputOf(FILE.subarray(0, at))), InputEnded);
      const changed = Buffer.from(FILE);
      changed[at]! ^= 0x80;
      await assert.rejects(recordsOf(inputOf(changed)), (error) => isMalformed(error) || error instanceof InputEnded);
    }
  });

  it('finds the end of arrays, of the data of modules and of key metadata', async () => {
    const records = await recordsOf(inputOf(FOREIGN_RDB));
    assert.deepEqual(await recordsOf(inputOf(FOREIGN_RDB, 1)), records);
    assert.deepEqual(
      records.map((record) =>
        Object.values(record)
          .slice(0, record.kind === 'key' ? 2 : 3)
          .join(' '),
      ),
      [
        'remark Left out the auxiliary data of the module type ReJSON-RL.',
        'key first',
        'unsupported array is an array',
        'unsupported vectors is a vector set',
        'database 2',
        'unsupported json\x1b has the module type ReJSON-RL',
        'key last',
      ],
    );
  });

  it('skips the value of a module without keeping it in memory', async () => {
    const piece = Buffer.concat([Buffer.from('0543e8', 'hex'), Buffer.alloc(1000)]);
    const parts = [
      Buffer.from('REDIS0012\x07\x01k'),
      JSON_TYPE,
      ...Array(2000).fill(piece),
      Buffer.of(0, 0, 1, 97, 1, 98),
    ];
    const [, key] = await recordsOf(inputOf(Buffer.concat([...parts, Buffer.of(255), Buffer.alloc(8)]), 10_000));
    assert.ok(key?.kind === 'key' && key.value.buffer.byteLength < 100_000);
  });

  it('gives the numbers above those of Redis 7.2 the meaning that the header calls for', async () => {
    const read = (header: string, hex: string): Promise<SnapshotRecord[]> =>
      recordsOf(inputOf(Buffer.concat([Buffer.from(header), Buffer.from(`${hex}ff`, 'hex'), Buffer.alloc(8)])));
    const hash = '1601680101610162ffffffffffffffff';
    const [remark, key] = await read('VALKEY080', `f3036a6f62010005${hash}`);
    assert.match(remark?.kind === 'remark' ? remark.text : '', /receiving slots/);
    assert.equal(key?.kind, 'key');
    await assert.rejects(read('REDIS0012', hash), /22 is no known type/);
    await assert.rejects(read('VALKEY080', '1c0168'), /28 is no known type/);
    await assert.rejects(read('VALKEY081', ''), /version 81, and the newest known one is 80/);
  });

  it('keeps no more than the present change in memory', async () => {
    const input = inputOf(Buffer.from(logOf(`SET k ${'v'.repeat(1000)}`).repeat(1000)), 10_000);
    for (let i = 0; i < 1000; i++) {
      const [command] = await input.read(readChange(input));
      assert.ok(command!.args[1]!.buffer.byteLength < 100_000);
    }
  });

  it('changes options, and never values that look like them', () => {
    const later = 2 ** 45 + 5e12;
    for (const [logged, expected] of [
      ['SET EX PX NX EXAT 5000000000', `SET EX PX NX PXAT ${later}`],
      ['EXPIREAT k 5000000000 GT', `PEXPIREAT k ${later}`],
      ['PEXPIREAT k 9223372036854775807', 'PEXPIREAT k 9223372036854775807'],
      ['HSETEX k PXAT 5000000000000 FIELDS 1 EX 1', `HSETEX k PXAT ${later} FIELDS 1 EX 1`],
      ['MSETEX 1 EX 1 PXAT 5000000000000', `MSETEX 1 EX 1 PXAT ${later}`],
      ['XADD k MAXLEN = 5 LIMIT 9 1-1 LIMIT 2', 'XADD k MAXLEN = 5 1-1 LIMIT 2'],
      ['XADD k 1-1 LIMIT 2', 'XADD k 1-1 LIMIT 2'],
      ['XADD k acked minid = 1-0 limit 5 2-0 f v', 'XADD k minid = 1-0 acked 2-0 f v'],
      ['XTRIM k maxlen = 6 limit 100 delref', 'XTRIM k maxlen = 6 delref'],
      ['XADD k idmp p i maxlen = 0 1-1 f v', 'XADD k 1-1 f v; XIDMPRECORD k p i 1-1; XTRIM k maxlen = 0'],
      ['XADD k idmp p i * f v', ''],
      ['SET k v IFEQ XX XX', 'SET k v IFEQ XX'],
      ['HSETEX k fields 1 XX 5 PXAT 5000000000000', `HSETEX k PXAT ${later} fields 1 XX 5`],
      ['HPEXPIREAT k 5000000000000 fields 1 a gt', `HPEXPIREAT k ${later} gt fields 1 a`],
    ] as const) {
      const [name = '', ...args] = logged.split(' ');
      assert.equal(
        translate({ name, args: args.map((word) => Buffer.from(word)) }, new Suspension())
          .map((request) => request.join(' '))
          .join('; '),
        expected,
      );
    }
  });

  it('takes the address of a Redis, and never repeats a wrong one', () => {
    assert.deepEqual(parseSource('rediss://me:a%40b@[::1]:7'), {
      host: '::1',
      port: 7,
      username: 'me',
      password: 'a@b',
      tls: {},
    });
    for (const url of ['secret', 'http://:secret@h', 'redis://:secret@h/3']) {
      assert.throws(() => parseSource(url), /^(?!.*secret).*--from takes/);
    }
  });

  it('drops the keys that a scan repeats', async () => {
    const pages = async function* (): AsyncGenerator<Buffer[]> {
      for (const page of ['{a}1 {a}2', '{a}1 {a}2 {a}3 b']) yield page.split(' ').map((key) => Buffer.from(key));
    };
    const keys = [];
    for await (const page of withoutRepeats(pages())) keys.push(...page);
    assert.equal(keys.join(' '), '{a}1 {a}2 {a}3 b');
  });

  it('tells the rate and the time left', () => {
    assert.equal(
      describeWork('key', { count: 5000, share: 0.25, tookMs: 2000 }),
      '5,000 keys, 2,500 a second, 25%, 6 s left',
    );
    assert.equal(describeWork('key', { count: 0, share: Number.NaN, tookMs: 0 }), '0 keys, 0 a second');
  });
});
