/**
 * The change index: what it lists, when it declines to answer, and its bytes. The model (model.ts) compares it with the
 * log through crashes, collections and switches of the history.
 */
import assert from 'node:assert/strict';
import { PIECE_SPAN } from '../../../src/storage/data/change-pieces.ts';
import { decodeRecordKey, encodeVersionKey, slotRange } from '../../../src/storage/data/keys.ts';
import { CHANGE_PIECE_PREFIX, CHANGES_FROM_KEY } from '../../../src/storage/data/metadata.ts';
import { sealTombstone } from '../../../src/storage/data/records.ts';
import type { DataStore, RawRecord } from '../../../src/storage/data/types.ts';
import { applied, apply, del, key, Node, put, SLOT } from './support.ts';

const ON = { retentionMs: 1, heldFloor: 0 };
const OFF = { retentionMs: 0, heldFloor: 0 };
const OLD = { history: ON, formats: { current: 6, newest: 7 } };

/** Null if the index does not answer. */
async function listed(data: DataStore, after: number, upTo = 10 * PIECE_SPAN, slot = SLOT): Promise<string | null> {
  const names = new Set<string>();
  const visit = (record: Uint8Array): void => void names.add(decodeRecordKey(record).key);
  const query = { after, upTo, slots: { first: slot, last: slot }, visit, isStopped: () => false };
  return (await data.changeIndex.read(query)) ? [...names].sort().join(' ') : null;
}

function piecesOf(node: Node): readonly Buffer[] {
  return node.device.keys().filter((stored) => stored[0] === CHANGE_PIECE_PREFIX);
}

function raw(name: string, timestamp: number): RawRecord {
  return { key: key(name), sealed: put(name, 'v', timestamp).sealed as Uint8Array };
}

async function collectAll(data: DataStore, floor: number): Promise<void> {
  for (let round = 0; round < 3; round++) {
    while (!(await data.collect(floor, 2)));
    await data.sync();
  }
}

describe('data store: the change index', () => {
  it('lists the changes of an interval and of some slots, also if a batch has both older and newer ones', async () => {
    const data = await new Node(1).open({ history: ON });
    const late = 3 * PIECE_SPAN;
    await apply(data, 1, [put('a', 'v', 10), put('b', 'v', late), put('c', 'v', 20), put('d', 'v', 30)], 1);
    await apply(data, 1, [del('a', late + 1, 10), put('backdated', 'v', 15)], 2);
    assert.equal(await listed(data, 10, 20), 'backdated c');
    assert.equal(await listed(data, 30, late), 'b');
    assert.equal(await listed(data, late), 'a');
    assert.equal(await listed(data, 0, late, SLOT + 1), '');
  });

  it('writes nothing while history is off, and does not answer for that time', async () => {
    const node = new Node(1);
    const data = await node.open();
    await apply(data, 1, [put('a', 'v', 10)], 1);
    assert.deepEqual([piecesOf(node), node.device.has(CHANGES_FROM_KEY)], [[], false]);
    data.setHistory(ON);
    await apply(data, 1, [put('b', 'v', 20)], 2);
    data.setHistory(OFF);
    await apply(data, 1, [put('c', 'v', 30)], 3);
    data.setHistory(ON);
    await apply(data, 1, [put('d', 'v', 40)], 4);
    assert.deepEqual([await listed(data, 5), await listed(data, 20), await listed(data, 30)], [null, null, 'd']);
  });

  it('is deleted up to the floor, and completely when history ends', async () => {
    const node = new Node(1);
    const data = await node.open({ history: ON });
    for (let i = 1; i <= 9; i++) await apply(data, 1, [put(`k${i}`, 'v', 10 * i)], i);
    await collectAll(data, 70);
    assert.deepEqual([piecesOf(node).length, await listed(data, 69), await listed(data, 70)], [2, null, 'k8 k9']);
    // Another partition lags behind the floor.
    await apply(data, 2, [put('old', 'v', 5)], 1);
    await collectAll(data, 70);
    assert.equal(piecesOf(node).length, 2);
    data.setHistory(OFF);
    await collectAll(data, 0);
    assert.deepEqual([data.hasHistory, piecesOf(node)], [false, []]);
  });

  it('lists the versions and deletions of an installed snapshot', async () => {
    const data = await new Node(1).open({ history: ON });
    const install = await data.beginInstall(1, [slotRange(SLOT, SLOT)], 10);
    const older = { ...raw('b', 20), key: encodeVersionKey(key('b'), 20) };
    const deletion = { key: encodeVersionKey(key('c'), 25), sealed: sealTombstone(key('c'), 25) };
    await install.write([raw('a', 10), raw('b', 40), older, deletion]);
    await install.finish(applied(5));
    assert.deepEqual([await listed(data, 9), await listed(data, 10, 30), await listed(data, 30)], [null, 'b c', 'b']);
  });

  it('begins after everything that was written in an earlier format, and keeps that beginning', async () => {
    const node = new Node(1);
    const data = await node.open(OLD);
    await apply(data, 1, [put('a', 'v', 10)], 1);
    await data.collect(0, 10);
    assert.deepEqual([piecesOf(node), node.device.has(CHANGES_FROM_KEY), await listed(data, 10)], [[], false, null]);
    await data.markFormat(7);
    await apply(data, 1, [put('b', 'v', 20)], 2);
    await data.close();
    const reopened = await node.open(OLD);
    assert.deepEqual([await listed(reopened, 9), await listed(reopened, 10)], [null, 'b']);
  });

  it('begins after the part of a snapshot that came before the format', async () => {
    const data = await new Node(1).open(OLD);
    const install = await data.beginInstall(1, [slotRange(SLOT, SLOT)], 0);
    await install.write([raw('a', 20)]);
    await data.markFormat(7);
    await install.write([raw('b', 30)]);
    await install.finish(applied(5));
    assert.deepEqual([await listed(data, 10), await listed(data, 20)], [null, 'b']);
  });

  it('begins after the records that a group has inherited from one that has left', async () => {
    const node = new Node(1);
    const data = await node.open(OLD);
    await apply(data, 1, [put('a', 'v', 20)], 1);
    await apply(data, 2, [], 1);
    await data.removeGroup(1, []);
    await data.close();
    const reopened = await node.open({ history: ON });
    reopened.changeIndex.noteRecovered(20);
    assert.deepEqual([await listed(reopened, 10), await listed(reopened, 20)], [null, '']);
  });

  it('does not answer if a piece is damaged', async () => {
    const node = new Node(1);
    const data = await node.open({ history: ON });
    await apply(data, 1, [put('a', 'v', 10)], 1);
    await apply(data, 1, [put('b', 'v', 20)], 2);
    node.device.flipBit(piecesOf(node)[0] as Buffer, 40);
    assert.deepEqual([await listed(data, 0), await listed(data, 10)], [null, 'b']);
  });

  it('keeps these bytes for ever', async () => {
    const node = new Node(1);
    const data = await node.open();
    await apply(data, 1, [put('a', 'v', 300)], 1);
    data.setHistory(ON);
    await apply(data, 1, [put('b', 'v', PIECE_SPAN + 200), del('a', PIECE_SPAN + 1, 300)], 2);
    const shown = (stored: Buffer): string =>
      `${stored.toString('hex')} ${Buffer.from(node.device.read(stored) ?? []).toString('hex')}`;
    assert.deepEqual([CHANGES_FROM_KEY, ...piecesOf(node)].map(shown), [
      '8004 3253a827ac02',
      '8400000000004000c800070007f4d9993029dfadb63ee73e0073f4810c c8010700070062000100010700070061000100',
    ]);
  });
});
