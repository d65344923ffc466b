/** The bytes of layouts that outlive a process, and whose own tests read only what they have written. */
import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import { decode, encode, type Schema } from '../../src/base/schema.ts';
import { HOLDS } from '../../src/cluster/holds.ts';
import { CHANGE_REQUEST } from '../../src/partition/records/backup/change-cursor.ts';
import { type Change, decodeChange, encodeChange } from '../../src/partition/records/backup/changes.ts';
import { BACKUP_PAGE, BACKUP_REQUEST } from '../../src/partition/records/backup/cursor.ts';
import { type Content, decodeContent, encodeContent, writeEntry } from '../../src/partition/records/backup/entries.ts';
import { afterSwap, DATABASES, UNSWAPPED } from '../../src/partition/records/databases.ts';
import { SPLIT } from '../../src/partition/records/entry-format.ts';
import { RENEW_REQUEST, RENEWAL_NOTICE } from '../../src/partition/records/transaction-messages.ts';

const u64 = (byte: string): string => `${byte}00000000000000`;
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function assertLayout<T>(schema: Schema<T>, value: NoInfer<T>, hex: string): void {
  assert.equal(hexOf(encode(schema, value)), hex);
  assert.deepEqual(decode(schema, Buffer.from(hex, 'hex')), value);
}

describe('layouts that never change', () => {
  it('of the requests and pages of backups', () => {
    const after = { namespace: 2, key: 'k', subkey: 's' };
    assertLayout(BACKUP_REQUEST, { at: 3, cursor: { slot: 1, after } }, '0300000000000000010002016b0173');
    const cursor = { slot: 1, after: null, headAt: 5, runEnd: 6, subkeyAt: 7 };
    assertLayout(
      CHANGE_REQUEST,
      { after: 3, upTo: 4, cursor },
      '030000000000000004000000000000000500000000000000060000000000000007000000000000000100',
    );
    assertLayout(BACKUP_PAGE, { next: Buffer.of(1), entries: Buffer.of(2, 3) }, '01010203');
  });

  it('of the entries of backups', () => {
    const writer = new ByteWriter();
    writeEntry(writer, { slot: 1, namespace: 2, key: 'k', subkey: 's', body: Buffer.of(3) });
    assert.equal(hexOf(writer.finish()), '010002016b01730103');
    const contents: readonly [Content, string][] = [
      [{ kind: 'whole', database: 2, value: 'v', expiresAtMs: 0 }, '01020301007600'],
      [{ kind: 'string', database: 1, expiresAtMs: 3 }, '02010300000000000000'],
      [{ kind: 'collection', database: 1, expiresAtMs: 2, type: 'hash', state: 's' }, '03010200000000000000050173'],
      [{ kind: 'piece', bytes: Buffer.of(1) }, '0401'],
      [{ kind: 'element', name: 'n', value: 'v', fieldExpiresAtMs: 300 }, '05016e0176ac02'],
    ];
    for (const [content, hex] of contents) {
      assert.equal(hexOf(encodeContent(content)), hex);
      assert.deepEqual(decodeContent(Buffer.from(hex, 'hex')), content);
    }
  });

  it('of the changes in archives', () => {
    const changes: readonly [Change, string][] = [
      [{ kind: 'entry', timestamp: 3, begun: 4, body: Buffer.of(5) }, '010300000000000000040000000000000005'],
      [{ kind: 'paged', timestamp: 3, begun: 4, body: Buffer.of(5) }, '020300000000000000040000000000000005'],
      [{ kind: 'flush', timestamp: 1, lastSlot: 2 }, '0301000000000000000200'],
      [{ kind: 'swap', timestamp: 1, lastSlot: 2, database: 3 }, '040100000000000000020003'],
    ];
    for (const [change, hex] of changes) {
      assert.equal(hexOf(encodeChange(change)), hex);
      assert.deepEqual(decodeChange(Buffer.from(hex, 'hex')), change);
    }
  });

  it('of holds', () => {
    assertLayout(
      HOLDS,
      [{ id: 1, at: 2, expiresAtMs: 3, holder: 'h' }],
      '010100000000000000020000000000000003000000000000000168',
    );
  });

  it('of the renewal of locks', () => {
    const id = { node: 1, epoch: 2, counter: 3 };
    const keys = [{ namespace: 4, key: 'k', request: 5, ageMs: 6 }];
    assertLayout(
      RENEWAL_NOTICE,
      { id, keys },
      '01000000020000000000000003000000000000000104016b05000000000000000600000000000000',
    );
    assertLayout(RENEW_REQUEST, { id, leaseMs: 4 }, '01000000020000000000000003000000000000000400000000000000');
  });

  it('of a split', () => {
    const counts = { keys: [...new Array<number>(19).fill(5), 0], expiring: new Array<number>(16).fill(6) };
    const hex = `0100020003000400000013${u64('05').repeat(19)}10${u64('06').repeat(16)}`;
    assertLayout(SPLIT, { first: 1, at: 2, last: 3, group: 4, counts }, hex);
  });

  it('of a split with records of KAHUNA.ONCE', () => {
    const counts = { keys: new Array<number>(20).fill(5), expiring: new Array<number>(16).fill(6) };
    const hex = `0100020003000400000014${u64('05').repeat(20)}10${u64('06').repeat(16)}`;
    assertLayout(SPLIT, { first: 1, at: 2, last: 3, group: 4, counts }, hex);
  });

  it('of swapped databases', () => {
    const databases = { ...afterSwap(UNSWAPPED, { first: 0, second: 1, timestamp: 7 }, 0), earlierSwap: 3 };
    const namedAt = u64('07').repeat(2) + u64('00').repeat(14);
    assertLayout(DATABASES, databases, `010002030405060708090a0b0c0d0e0f${namedAt}010001${u64('07')}${u64('03')}`);
  });
});
