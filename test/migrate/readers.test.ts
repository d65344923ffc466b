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

  it('names the key of a module, without its control characters', async () => {
    await assert.rejects(recordsOf(inputOf(Buffer.from('REDIS0009\x07\x02k\x1b'))), /"k\\x1b" belongs to a module/);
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
    ] as const) {
      const [name = '', ...args] = logged.split(' ');
      assert.equal(
        translate({ name, args: args.map((word) => Buffer.from(word)) }, new Suspension()).join(' '),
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
