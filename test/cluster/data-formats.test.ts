/** Nodes of two builds in one cluster: what the earlier one cannot read is written once every node has said that it can. */
import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import type { NodeId } from '../../src/base/ids.ts';
import { DataFormats, PROTOCOLS } from '../../src/cluster/members/data-formats.ts';
import { MESSAGE_KINDS } from '../../src/cluster/message-kinds.ts';
import { DATA_FORMAT } from '../../src/storage/data/metadata.ts';

function message(format: number): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(format);
  return writer.finishCopy();
}

it('a new data format is used when all nodes read it, and not once one has come back that may not', () => {
  const told = new ByteWriter();
  const begin = (_: NodeId, kind: number): ByteWriter | null => (kind === MESSAGE_KINDS.format ? told : null);
  const formats = new DataFormats({ begin, end: () => undefined }, [2, 3]);
  for (const node of [2, 3]) formats.linkUp(node);
  assert.deepEqual(Buffer.from(told.finishCopy()), Buffer.concat([message(DATA_FORMAT), message(DATA_FORMAT)]));
  formats.received(2, message(DATA_FORMAT));
  assert.equal(formats.areNew, false);
  formats.received(3, message(DATA_FORMAT - 1));
  assert.equal(formats.areNew, false);
  formats.received(3, message(DATA_FORMAT + 1));
  assert.equal(formats.areNew, true);
  formats.linkUp(2);
  assert.equal(formats.areNew, false);
});

it('a node follows a protocol only when it has said so over its present link', () => {
  const formats = new DataFormats({ begin: () => null, end: () => undefined }, [2]);
  assert.equal(formats.follows(2, PROTOCOLS.leaving), false);
  formats.protocolTold(2, message(PROTOCOLS.leaving));
  assert.equal(formats.follows(2, PROTOCOLS.leaving), true);
  assert.deepEqual([formats.isBehind(2, PROTOCOLS.leaving), formats.isBehind(2, PROTOCOLS.halts)], [false, true]);
  formats.linkUp(2);
  assert.equal(formats.follows(2, PROTOCOLS.leaving), false);
});
