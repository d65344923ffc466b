/** The changes that log entries tell, read from the entries of a real leader. */
import assert from 'node:assert/strict';
import { CommittedChanges, type KeyChange } from '../../src/partition/records/changes/committed-changes.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import { TestLeader } from './leader.ts';

function told(change: KeyChange): string {
  switch (change.kind) {
    case 'flushed':
      return `flushed ${change.database ?? 'all'}`;
    case 'swapped':
      return `swapped ${change.database} ${change.other}`;
    default:
      return `${change.kind} ${change.database} ${change.key}`;
  }
}

/** Each request becomes one entry; returns what the entries from `from` on tell. */
async function changesOf(requests: readonly string[], from = 0): Promise<readonly (readonly string[])[]> {
  const leader = await TestLeader.create();
  for (const request of requests) {
    leader.submit('r', request.split(' '));
    await leader.settle();
  }
  const changes = new CommittedChanges(emptyPartitionState(BLANK_CONF));
  for (const entry of leader.entries.slice(0, from)) changes.pass(entry);
  const all = leader.entries.slice(from).map((entry) => (changes.take(entry, 1_000) ?? assert.fail()).map(told));
  assert.equal(changes.lastTimestamp, leader.applier.state.lastTimestamp);
  return all;
}

describe('a log entry', () => {
  it('tells the keys that are set and deleted, in order', async () => {
    const requests = ['MSET a 1 b 2', 'DEL a', 'GETDEL b', 'RPUSH l x', 'SADD s x', 'SREM s x', 'RENAME l m'];
    assert.deepEqual(await changesOf(requests), [
      ['set 0 a', 'set 0 b'],
      ['deleted 0 a'],
      ['deleted 0 b'],
      ['set 0 l'],
      ['set 0 s'],
      ['deleted 0 s'],
      ['deleted 0 l', 'set 0 m'],
    ]);
  });

  it('tells a key once, however many pages or elements of it have changed', async () => {
    const long = 'x'.repeat(100_000);
    const fields = Array.from({ length: 200 }, (_, i) => `f${i} v`).join(' ');
    assert.deepEqual(await changesOf([`SET a ${long}`, 'APPEND a x', `HSET h ${fields}`, 'HSET h f1 w']), [
      ['set 0 a'],
      ['set 0 a'],
      ['set 0 h'],
      ['set 0 h'],
    ]);
  });

  it('tells nothing of locks', async () => {
    assert.deepEqual(await changesOf(['KAHUNA.LOCK ACQUIRE l me PX 1000']), [[]]);
  });

  it('names databases as they are called when it commits, also if earlier swaps were not told', async () => {
    const requests = ['SET a 1', 'SWAPDB 0 3', 'SET a 2', 'SWAPDB 3 5', 'FLUSHDB', 'SWAPDB 0 5', 'SET a 3', 'FLUSHALL'];
    const all = [
      ['set 0 a'],
      ['swapped 0 3'],
      ['set 0 a'],
      ['swapped 3 5'],
      ['flushed 0'],
      ['swapped 0 5'],
      ['set 0 a'],
      ['flushed all'],
    ];
    for (const from of [0, 3, 6]) assert.deepEqual(await changesOf(requests, from), all.slice(from));
  });

  it('is not told if that takes too much memory', async () => {
    const leader = await TestLeader.create();
    leader.submit('r', ['MSET', ...Array.from({ length: 100 }, (_, i) => `k${i}`).flatMap((key) => [key, 'v'])]);
    await leader.settle();
    const [entry = assert.fail()] = leader.entries;
    assert.equal(new CommittedChanges(emptyPartitionState(BLANK_CONF)).take(entry, 1_000), null);
    assert.equal(new CommittedChanges(emptyPartitionState(BLANK_CONF)).take(entry, 10_000)?.length, 100);
  });

  it('passes over what the sweeper deletes after a flush', async () => {
    const leader = await TestLeader.create();
    for (const request of ['SET a 1', 'SET b 1', 'FLUSHDB', 'SET b 2']) {
      leader.submit('r', request.split(' '));
      await leader.settle();
    }
    const count = leader.entries.length;
    for (let i = 0; i < 10; i++) {
      leader.pass(1_000);
      await leader.settle();
    }
    assert.ok(leader.entries.length > count);
    const changes = new CommittedChanges(emptyPartitionState(BLANK_CONF));
    const all = leader.entries.flatMap((entry) => (changes.take(entry, 1_000) ?? assert.fail()).map(told));
    assert.deepEqual(all, ['set 0 a', 'set 0 b', 'flushed 0', 'set 0 b']);
  });
});
