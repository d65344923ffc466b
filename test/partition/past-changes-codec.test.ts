/** Messages of change feeds between nodes and partitions. */
import * as fc from 'fast-check';
import {
  CHANGES_PAGE,
  CHANGES_SINCE,
  REVISION_VALUES,
  REVISIONS,
} from '../../src/partition/records/past/past-changes-codec.ts';
import { codec, describeCodecs } from './codec-suite.ts';

const plain = { noNullPrototype: true };
const u64 = fc.nat(Number.MAX_SAFE_INTEGER);
const latin1 = fc.uint8Array({ maxLength: 6 }).map((bytes) => Buffer.from(bytes).toString('latin1'));
const bytes = fc.uint8Array({ maxLength: 6 }).map((array) => Buffer.from(array));
const database = fc.nat(15);

describeCodecs('message of a change feed', [
  codec({
    name: 'changes since a timestamp',
    golden: { after: 1, upTo: 0x0203, database: 4, filter: { isPrefix: true, text: 'k\xff' }, start: Buffer.of(5, 6) },
    hex: '0100000000000000' + '0302000000000000' + '0401' + '026bff' + '020506',
    any: fc.record(
      {
        after: u64,
        upTo: u64,
        database,
        filter: fc.record({ isPrefix: fc.boolean(), text: latin1 }, plain),
        start: bytes,
      },
      plain,
    ),
    schema: CHANGES_SINCE,
  }),
  codec({
    name: 'page of changes',
    golden: { changes: [{ key: 'k', timestamp: 0x0102, type: 3 }], flushes: [4], next: Buffer.of(5) },
    hex: '01' + '016b' + '0201000000000000' + '03' + '01' + '0400000000000000' + '0105',
    any: fc.record(
      {
        changes: fc.array(fc.record({ key: latin1, timestamp: u64, type: fc.nat(255) }, plain)),
        flushes: fc.array(u64),
        next: bytes,
      },
      plain,
    ),
    schema: CHANGES_PAGE,
  }),
  codec({
    name: 'revisions',
    golden: { database: 1, names: [{ key: 'k', revision: 0x0203 }] },
    hex: '01' + '01' + '016b' + '0302000000000000',
    any: fc.record({ database, names: fc.array(fc.record({ key: latin1, revision: u64 }, plain)) }, plain),
    schema: REVISIONS,
  }),
  codec({
    name: 'values of revisions',
    golden: ['v', null],
    hex: '02' + '010176' + '00',
    any: fc.array(fc.option(latin1)),
    schema: REVISION_VALUES,
  }),
]);
