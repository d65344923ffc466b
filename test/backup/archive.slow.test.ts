/**
 * Archives of complete nodes in virtual time. A test notes what the cluster holds at some points in time, by reading it
 * then, and later compares that with what backup and archive give for these points. ARCHIVE_SEEDS=50 tries more random
 * commands; `-g 'seed 7'` with it repeats one run.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { type ArchiveEvent, Archiver } from '../../src/backup/archiver.ts';
import { listArchives, pruneArchives, verifyArchive } from '../../src/backup/archives.ts';
import { completeBackups, listBackups } from '../../src/backup/catalog.ts';
import type { Entries } from '../../src/backup/chunks.ts';
import { coveredSpans, planRestore } from '../../src/backup/coverage.ts';
import { createBackup } from '../../src/backup/create.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { NewestChanges } from '../../src/backup/newest-changes.ts';
import { openPointInTime } from '../../src/backup/replay.ts';
import { presentTimestamp, readPages, type Source } from '../../src/backup/source.ts';
import { PAGE_BYTES } from '../../src/values/string.ts';
import { BUILD_5 } from '../doubles/builds.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { comparePagesAroundLateDecisions } from './late-decisions.ts';
import { MemoryTarget } from './memory-target.ts';
import { bank, open, range, THREE } from './virtual-cluster.ts';

type World = Awaited<ReturnType<typeof open>>;

const LEASE_MS = 30_000;
const only = (at: number) => ({ from: at, to: at });
const segmentsIn = ({ stored }: MemoryTarget) => [...stored.keys()].filter((path) => path.startsWith('archive-'));

/** Stands for a start of the program. */
function program(world: World, source: Source = world.source(), target = world.target) {
  const events: ArchiveEvent[] = [];
  const report = (event: ArchiveEvent) => events.push(event);
  const archiver = new Archiver(source, target, { intervalMs: 1_000, leaseMs: LEASE_MS, bytesPerSecond: 0, report });
  return {
    archiver,
    kinds: () => events.map(({ event }) => event),
    catchUp: () => world.cluster.finished(archiver.catchUp()),
  };
}

async function linesOf(entries: Entries): Promise<string[]> {
  const lines = [];
  for await (const { slot, namespace, key, subkey, body } of entries)
    lines.push(`${slot} ${namespace} ${key} ${JSON.stringify(subkey)} ${createHash('md5').update(body).digest('hex')}`);
  return lines;
}

/** Everything that the cluster holds now. */
async function note({ cluster, source }: World) {
  const at = await cluster.finished(presentTimestamp(source()));
  return { at, lines: await cluster.finished(linesOf(readPages(source(), ['PAGE', String(at)], 0))) };
}

/** With so little memory that changes are sorted in files. */
async function entriesAt(target: MemoryTarget, at: number) {
  const plan = await planRestore(target, { at: only(at) });
  return (await openPointInTime(target, plan, new NewestChanges(new MemoryTarget(), 1_000_000)))();
}

async function mustGiveBack(target: MemoryTarget, notes: readonly { at: number; lines: string[] }[]) {
  for (const [i, { at, lines }] of notes.entries())
    assert.deepEqual(await linesOf(await entriesAt(target, at)), lines, `point in time ${i}`);
}

async function restored(backupTarget: MemoryTarget, at: number) {
  const target = await open({ values: { partitions: 2 } });
  await target.cluster.finished(loadEntries(target.node.backups, await entriesAt(backupTarget, at)));
  return target;
}

async function spansOf(target: MemoryTarget) {
  return coveredSpans({ backups: await completeBackups(target), archives: await listArchives(target) });
}

/** One node with an archive of a segment for each of some values of a key. */
async function counted(count: number) {
  const world = await open();
  const running = program(world);
  await running.catchUp();
  const notes = [];
  const add = async () => {
    await world.cluster.time.pass(10);
    await world.call('INCR', 'k');
    notes.push(await note(world));
    await running.catchUp();
  };
  while (notes.length < count) await add();
  return { ...world, world, running, notes, add };
}

/** A few keys that change their type, size and database all the time. */
function randomCommands(random: SeededRandom): unknown[][] {
  const below = (bound: number) => random.u32() % bound;
  const key = () => ['a', 'b', '{a}c', 'd'][below(4)];
  const size = () => [3, 200][below(2)];
  const text = () => String(below(1_000)).padEnd([1, 20_000, 70_000][below(3)], 'x');
  const fields = () => range(size()).flatMap((i) => [`f${i}`, below(3)]);
  const anew = (command: string, ...args: unknown[]) => {
    const name = key();
    return [['MULTI'], ['DEL', name], [command, name, ...args], ['EXEC']];
  };
  const choices = [
    () => [['SET', key(), text()]],
    () => [['SETRANGE', key(), below(90_000), below(100)]],
    () => [['HSET', key(), ...fields()]],
    () => [['HDEL', key(), `f${below(200)}`, `f${below(3)}`]],
    () => [['HPEXPIRE', key(), 10_000_000, 'FIELDS', 1, `f${below(3)}`]],
    () => [['RPUSH', key(), ...range(size())]],
    () => [['LPOP', key(), 2]],
    () => anew('HSET', ...fields()),
    () => anew('RPUSH', ...range(size())),
    () => anew('SADD', ...range(size()).map((i) => `m${i}`)),
    () => anew('ZADD', ...range(size()).flatMap((i) => [below(9), i])),
    () => anew('XADD', '*', 'f', text()),
    () => anew('SETBIT', below(700_000), 1),
    () => [['SUNIONSTORE', key(), key(), key()]],
    () => [['RENAME', key(), key()]],
    () => [['COPY', key(), key(), 'DB', below(2), 'REPLACE']],
    () => [['PEXPIRE', key(), [5, 10_000_000][below(2)]]],
    () => [['DEL', key()]],
    () => [[['FLUSHDB'], ['FLUSHALL'], ['SWAPDB', 0, 1], ['SWAPDB', 1, 2], ['SELECT', below(2)]][below(5)]],
    () => [['KAHUNA.LOCK', ...(below(2) === 0 ? ['ACQUIRE', 'l', 'me', 'PX', 10_000_000] : ['RELEASE', 'l', 'me'])]],
    () => range(size()).map(() => ['KAHUNA.SEQ', 'NEXT', 'ids', 'IDEMPOTENCY', random.u32()]),
    () => [below(3) === 0 ? ['SCRIPT', 'FLUSH'] : ['SCRIPT', 'LOAD', `return ${below(3)}`]],
    () => [['ACL', below(2) === 0 ? 'SETUSER' : 'DELUSER', `u${below(2)}`]],
    () => [['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=l\nredis.register_function('f${below(9)}', function() end)`]],
  ];
  return choices[below(choices.length)]();
}

describe('the archive of a running cluster', () => {
  for (const seed of range(Number(process.env['ARCHIVE_SEEDS'] ?? 3))) {
    it(`restores each point in time of random commands of all kinds (seed ${seed})`, async () => {
      // Only at version 5 does a sequence get pages.
      const builds = seed % 3 === 2 ? { n1: BUILD_5 } : {};
      const world = await open({ builds, values: { partitions: [1, 3][seed % 2] } });
      const { cluster, call, send, backup, target } = world;
      const random = new SeededRandom(seed + 1);
      await call('KAHUNA.SEQ', 'CREATE', 'ids');
      const notes = [];
      for (const step of range(130)) {
        await cluster.finished(Promise.allSettled(randomCommands(random).map((argv) => send(...argv))));
        // Sometimes the sweeper gets to run.
        await cluster.time.pass(step % 7 === 0 ? 600 : 10);
        if (step >= 10 && step % 2 === 0) notes.push(await note(world));
        if (step % 20 === 9) await program(world).catchUp();
        if (step % 50 === 45) await backup({ isIncremental: true });
      }
      await mustGiveBack(target, notes);
      assert.equal((await call('KAHUNA.HOLD', 'LIST')).length, 1);
      assert.deepEqual(cluster.failures, []);
    });
  }

  it('follows a semaphore whose holders are in pages, with leases on the wall clock', async () => {
    const world = await open();
    const { cluster, send, backup, target } = world;
    const change = (subcommand: string, from: number, count: number, ...options: unknown[]): Promise<unknown> =>
      cluster.finished(
        Promise.all(range(count).map((i) => send('KAHUNA.SEMAPHORE', subcommand, 's', `o${from + i}`, ...options))),
      );
    const terms = ['PX', 10_000_000, 'LIMIT', 1_000];
    cluster.time.stepWall(3_600_000);
    await cluster.time.pass(5_000);
    await change('ACQUIRE', 0, 40, ...terms);
    await program(world).catchUp();
    const notes = [];
    for (const step of [
      () => change('EXTEND', 0, 1, 'PX', 20_000_000),
      () => change('ACQUIRE', 40, 120, ...terms),
      () => backup({ isIncremental: true }),
      () => change('RELEASE', 0, 157),
      () => change('ACQUIRE', 0, 30, ...terms),
    ]) {
      await step();
      notes.push(await note(world));
      await cluster.time.pass(10);
    }
    await program(world).catchUp();
    await mustGiveBack(target, notes);
    const copy = await restored(target, notes[1].at);
    assert.equal((await copy.call('KAHUNA.SEMAPHORE', 'INFO', 's'))[3], 160);
    assert.equal(await copy.call('KAHUNA.SEMAPHORE', 'EXTEND', 's', 'o99', 'PX', 1_000), 100);
  });

  it('follows a large collection that keeps its records when it is renamed or moved', async () => {
    const world = await open();
    const { cluster, call, send, backup, target } = world;
    await call('SADD', 'a', ...range(200));
    await program(world).catchUp();
    const steps = [
      ['RENAME a {a}b'],
      ['SREM {a}b 1'],
      ['MULTI', 'SREM {a}b 2', 'RENAME {a}b a', 'SREM a 3', 'RENAME a {a}b', 'EXEC'],
      ['RENAME {a}b a'],
      ['MULTI', 'MOVE a 1', 'FLUSHDB', 'EXEC'],
      ['SWAPDB 0 1', 'SREM a 4'],
    ];
    const notes = [];
    for (const [i, requests] of steps.entries()) {
      await cluster.finished(Promise.all(requests.map((request) => send(...request.split(' ')))));
      await cluster.time.pass(600);
      notes.push(await note(world));
      if (i === 3) await backup({ isIncremental: true });
    }
    await program(world).catchUp();
    await mustGiveBack(target, notes);
    assert.equal(await call('SCARD', 'a'), 196);
    assert.deepEqual(cluster.failures, []);
  });

  it('restores the points in time around a merge, also one within a segment, with a flush and a swap before it', async () => {
    const world = await open(THREE);
    const { cluster, node, call, send, sleep, target } = world;
    const merge = async () => {
      const [left, right, ...others] = node.partitions();
      await send('KAHUNA.CLUSTER', 'MERGE', left.id, right.id);
      while (node.partitions().length > others.length + 1 || !node.isReady) await sleep(10);
    };
    let page = 0;
    const { catchUp, kinds } = program(
      world,
      world.source(async ([, name]) => (name === 'CHANGES' && ++page === 2 ? merge() : undefined)),
    );
    const notes = [];
    const write = async (value: string) => {
      await call('MSET', ...range(30).flatMap((i) => [`${value}:${i}`, value, `key:${i}`, value]));
      notes.push(await note(world));
    };
    await catchUp();
    await write('flushed');
    await call('FLUSHALL');
    await write('swapped');
    await call('SWAPDB', 0, 1);
    await write('before');
    await cluster.finished(merge());
    await write('after');
    await catchUp();
    assert.equal(node.partitions().length, 1);
    await write('alone');
    await catchUp();
    assert.deepEqual(kinds(), ['began', 'segment', 'segment']);
    await mustGiveBack(target, notes);
  });

  it('has each transfer completely or not at all, despite a split and the loss of a leader within a segment', async () => {
    const world = await open(THREE);
    const { cluster, node, call, send, sleep, target: backupTarget } = world;
    await cluster.time.until(() => node.partitionOfSlot(7365).leader === 2);
    const { state, close, audit } = await bank(cluster);
    let page = 0;
    const faults = async ([, name]: readonly string[]) => {
      if (name !== 'CHANGES') return;
      if (++page === 3) {
        await send('KAHUNA.CLUSTER', 'SPLIT', 2, 7000);
        while (node.partitions().length < 4 || !node.isReady) await sleep(10);
      }
      if (page !== 4) return;
      await send('KAHUNA.CLUSTER', 'TRANSFER', node.partitionOfSlot(7365).id, 'n2');
      while (node.partitionOfSlot(7365).leader !== 2) await sleep(10);
      for (const other of ['n1', 'n3']) {
        cluster.network.cut('n2', other);
        cluster.network.cut(other, 'n2');
      }
    };
    const { catchUp, kinds } = program(world, world.source(faults));
    await catchUp();
    // The key lies in slot 7365: in the second partition, and behind the split.
    const fields = range(150).flatMap((i) => [`f${i}`, String(i).padEnd(10_000, 'x')]);
    await call('HSET', 'c', ...fields);
    const moments = [];
    for (const round of range(4)) {
      const wanted = state.acknowledged + 12;
      await cluster.time.until(() => state.acknowledged >= wanted);
      const least = state.acknowledged;
      moments.push({ least, at: await call('KAHUNA.BACKUP', 'MOMENT'), most: state.acknowledged + 4 });
      if (round % 2 === 1) await catchUp();
    }
    await close();
    assert.notEqual(node.partitionOfSlot(7365).leader, 2);
    assert.deepEqual(kinds(), ['began', 'segment', 'segment']);
    for (const { least, at, most } of moments) {
      const target = await restored(backupTarget, at);
      const { sum, count } = await audit(target);
      assert.equal(sum, 0);
      assert.ok(count >= least && count <= most, `${least} <= ${count} <= ${most}`);
      assert.deepEqual((await target.call('HGETALL', 'c')).sort(), fields.toSorted());
    }
    assert.deepEqual(cluster.failures, []);
  });

  it('waits for a transaction whose decision has not arrived', async () => {
    await comparePagesAroundLateDecisions((before, at) => ['KAHUNA.BACKUP', 'CHANGES', before, at, 0]);
  });

  it('reads many versions of a key or an element, and values that were staged, in bounded pages', async () => {
    const world = await open();
    const { cluster, call, send, target } = world;
    // With so long a name, pages end between the versions of the key, too.
    const hash = 'h'.repeat(5_000);
    await call('HSET', hash, ...range(200).flatMap((i) => [i, i]));
    const plain = world.source();
    const sizes: number[] = [];
    const measured = async (...argv: [string, ...string[]]) => {
      const reply = await plain.call(...argv);
      if (argv[1] === 'CHANGES') sizes.push(reply[1].length);
      return reply;
    };
    const { catchUp } = program(world, { ...plain, call: measured });
    await catchUp();
    const notes = [];
    for (const round of range(4)) {
      const values = range(40).map((i) => `${round} ${i}`.padEnd(10_000));
      await cluster.finished(Promise.all(values.flatMap((one) => [send('SET', 'k', one), send('HSET', hash, 7, one)])));
      if (round === 1) await call('SET', 'long', 'abcdefg'.repeat(650_000));
      if (round === 2) await call('SETRANGE', 'long', 3_000_000, 'x');
      notes.push(await note(world));
    }
    await catchUp();
    assert.ok(Math.max(...sizes) < 600_000);
    await mustGiveBack(target, notes);
    const part = segmentsIn(target).find((path) => path.endsWith('.part'));
    target.stored.delete(part);
    await assert.rejects(entriesAt(target, notes[0].at), new RegExp(`is damaged: ${part.split('/')[1]} is missing`));
  });

  it('has the changes of a chunk with which a page begins', async () => {
    const { world, call, running, target } = await counted(0);
    await call('SET', 'long', 'v'.repeat(40 * PAGE_BYTES));
    // A page is full after 32 chunks.
    await call('SETRANGE', 'long', 32 * PAGE_BYTES, 'changed');
    const notes = [await note(world)];
    await running.catchUp();
    await mustGiveBack(target, notes);
  });

  it('forgets the subkeys that a key had before a flush, and keeps a live key when timestamps run ahead', async () => {
    const world = await open();
    const { call, target } = world;
    await call('SET', 'k', 'x'.repeat(70_000));
    const { catchUp } = program(world);
    await catchUp();
    await call('FLUSHALL');
    await call('SET', 'k', 'y'.repeat(20_000));
    const notes = [await note(world)];
    await call('HSET', 'h', ...range(400));
    await call('PEXPIRE', 'h', 900);
    // As a partition whose clock is ahead does, this read moves the timestamps past the expiry, but not the time.
    await call('KAHUNA.GET', 'k', 'ASOF', (await call('KAHUNA.TIME')) + 950 * 4096);
    notes.push(await note(world));
    assert.ok(notes[1].lines.some((line) => line.includes(' 0 h ')));
    await world.backup();
    assert.equal(await call('PERSIST', 'h'), 1);
    notes.push(await note(world));
    await catchUp();
    await mustGiveBack(target, notes);
  });

  it('goes on without a gap after it was killed at any request or write', async () => {
    const { world, call, target, notes } = await counted(1);
    for (let steps = 0, isKilled = true; isKilled; steps++) {
      await call('INCR', 'k');
      notes.push(await note(world));
      let left = steps;
      const step = async () => assert.ok(left-- > 0, 'killed');
      const dying: MemoryTarget = Object.create(target);
      dying.write = (...args) => step().then(() => target.write(...args));
      isKilled = await program(world, world.source(step), dying)
        .catchUp()
        .then(
          () => false,
          (error) => error.message === 'killed',
        );
      await world.cluster.time.pass(3_000);
      const next = program(world);
      await next.catchUp();
      assert.deepEqual(next.kinds(), ['resumed', 'segment']);
    }
    assert.ok(notes.length > 8);
    await mustGiveBack(target, notes);
    assert.equal((await call('KAHUNA.HOLD', 'LIST')).length, 1);
  });

  it('keeps its hold and catches up while the target fails for longer than a lease, and stops at its signal', async () => {
    const { world, cluster, call, target, notes } = await counted(1);
    const stop = new AbortController();
    const failing: MemoryTarget = Object.create(target);
    const { archiver, kinds } = program(world, { ...world.source(), signal: stop.signal }, failing);
    const ended = assert.rejects(archiver.run(), /aborted/);
    await cluster.time.until(() => kinds().length > 2);
    failing.write = () => Promise.reject(new Error('no space'));
    await call('INCR', 'k');
    notes.push(await note(world));
    await cluster.time.pass(4 * LEASE_MS);
    delete failing.write;
    assert.equal(kinds().at(-1), 'failure');
    await cluster.time.pass(60_000);
    stop.abort();
    await cluster.finished(ended);
    assert.deepEqual([...new Set(kinds())], ['resumed', 'segment', 'failure']);
    await mustGiveBack(target, notes);
  });

  it('names a gap when its lease has ended, and restores nothing within it', async () => {
    const { world, cluster, call, target, notes, add, running } = await counted(1);
    await cluster.time.pass(2 * LEASE_MS);
    await call('INCR', 'k');
    const lost = await note(world);
    await running.catchUp();
    await add();
    assert.deepEqual(running.kinds(), ['began', 'segment', 'gap', 'began', 'segment']);
    await mustGiveBack(target, notes);
    await assert.rejects(entriesAt(target, lost.at), /is not covered. Covered: \S+ to \S+, \S+ to \S+$/);
  });

  it('leaves no files of the backups that fail after a gap, and begins anew even if it may not delete', async () => {
    const { world, cluster, call, target } = await counted(1);
    await call('SET', 'long', 'v'.repeat(5_000_000));
    await cluster.time.pass(2 * LEASE_MS);
    const full: MemoryTarget = Object.create(target);
    full.write = (folder, file, bytes) =>
      file === '00000001.gz' ? Promise.reject(new Error('no space')) : target.write(folder, file, bytes);
    const warnings: string[] = [];
    const { catchUp } = program(world, { ...world.source(), warn: (text) => warnings.push(text) }, full);
    const states = async () => (await listBackups(target)).map(({ state }) => state).sort();
    await assert.rejects(catchUp(), /no space/);
    await assert.rejects(catchUp(), /no space/);
    assert.deepEqual(await states(), ['complete']);
    full.remove = () => Promise.reject(new Error('denied'));
    await assert.rejects(catchUp(), /no space/);
    assert.match(warnings.join(), /^cannot delete the incomplete backup \S+: denied$/);
    delete full.write;
    await catchUp();
    assert.deepEqual(await states(), ['complete', 'complete', 'incomplete']);
  });

  it('names a gap when the cluster has forgotten flushes despite the hold', async () => {
    const { cluster, send, call, running } = await counted(1);
    await cluster.finished(Promise.all(range(260).map(() => send('FLUSHDB'))));
    await running.catchUp();
    assert.deepEqual(running.kinds().slice(2), ['gap', 'began']);
    assert.equal((await call('KAHUNA.HOLD', 'LIST')).length, 1);
  });

  it('takes neither changes nor backups of another cluster, even if that keeps the past', async () => {
    const { world, cluster, target, notes, add } = await counted(1);
    const other = await open({ values: { 'version-retention': 600_000 } });
    await other.call('SET', 'foreign', 1);
    await other.cluster.time.pass(cluster.time.wallMs() - other.cluster.time.wallMs() + 5);
    await other.cluster.finished(createBackup(other.source(), target, { isIncremental: false, bytesPerSecond: 0 }));
    await add();
    await mustGiveBack(target, notes);
    // The other cluster takes over the address while a segment is read.
    await other.cluster.time.pass(1_000);
    let isReplaced = false;
    const call = (...argv: [string, ...string[]]) => {
      isReplaced ||= argv[1] === 'CHANGES';
      const { cluster: serving, source } = isReplaced ? other : world;
      return serving.finished(source().call(...argv));
    };
    const { archiver, kinds } = program(world, { ...world.source(), call });
    await archiver.catchUp();
    assert.deepEqual(kinds(), ['resumed', 'gap', 'began']);
  });

  it('stays intact when two programs write it', async () => {
    const { world, cluster, call, target, notes } = await counted(1);
    const programs = [program(world), program(world)];
    while (notes.length < 5) {
      await call('INCR', 'k');
      notes.push(await note(world));
      await cluster.finished(Promise.all(programs.map(({ archiver }) => archiver.catchUp())));
    }
    assert.equal((await listArchives(target)).length, 1);
    await mustGiveBack(target, notes);
  });

  it('names a segment that is changed, cut, exchanged or missing, and still gives what does not need it', async () => {
    const { target, notes, add, backup } = await counted(3);
    await backup();
    await add();
    const [, first, path] = segmentsIn(target);
    const good = target.stored.get(path);
    const flipped = (at: number) => Buffer.from(good.map((byte, i) => (i === at ? byte ^ 2 : byte)));
    // Byte 37 is the time in the header of gzip, which only the checksum covers.
    for (const bad of [
      flipped(0),
      flipped(37),
      good.subarray(0, -1),
      Buffer.alloc(0),
      target.stored.get(first),
      null,
    ]) {
      if (bad === null) target.stored.delete(path);
      else target.stored.set(path, bad);
      const named = new RegExp(`is damaged.*${/\/(\d+)-/.exec(path)[1]}`);
      await assert.rejects(verifyArchive(target, (await listArchives(target))[0]), named);
      for (const { at } of [notes[1], notes[2]]) await assert.rejects(entriesAt(target, at), named);
      await mustGiveBack(target, [notes[0], notes[3]]);
    }
    assert.equal((await spansOf(target)).length, 2);
  });

  it('does not fall back to an older point in time if the newest cannot be restored', async () => {
    const { target } = await counted(3);
    target.stored.delete(segmentsIn(target)[2]);
    await assert.rejects(planRestore(target, {}), /is not covered. archive-\S+ is damaged/);
  });

  it('is pruned only of what later points in time do not need', async () => {
    const { world, cluster, target, notes, add, backup } = await counted(2);
    const prune = async (at: number) => pruneArchives(target, await completeBackups(target), only(at));
    await backup();
    await add();
    await add();
    await prune(notes[1].at);
    await mustGiveBack(target, notes);
    assert.equal(await prune(notes[3].at), 2);
    await mustGiveBack(target, notes.slice(2));
    await assert.rejects(entriesAt(target, notes[1].at), /is not covered/);
    await prune((await backup()).timestamp);
    const next = program(world);
    await next.catchUp();
    assert.deepEqual(next.kinds(), ['resumed', 'segment']);
    await cluster.time.pass(2 * LEASE_MS);
    await next.catchUp();
    await prune((await note(world)).at);
    assert.equal((await listArchives(target)).length, 1);
  });

  it('is not pruned up to a backup that is damaged', async () => {
    const { target, notes, add, backup } = await counted(2);
    const { id, timestamp } = await backup();
    await add();
    target.stored.delete([...target.stored.keys()].find((path) => path.startsWith(id) && path.endsWith('.gz')));
    const { size } = target.stored;
    await assert.rejects(pruneArchives(target, await completeBackups(target), only(timestamp)), /is damaged/);
    assert.equal(target.stored.size, size);
    await mustGiveBack(target, notes.slice(0, 1));
  });

  it('is pruned no further after Ctrl-C', async () => {
    const { target, add, backup } = await counted(2);
    const { timestamp } = await backup();
    await add();
    const [stop, { size }] = [new AbortController(), target.stored];
    const interrupted: MemoryTarget = Object.create(target);
    interrupted.remove = (...args) => target.remove(...args).then(() => stop.abort());
    const backups = await completeBackups(target);
    await assert.rejects(pruneArchives(interrupted, backups, only(timestamp), stop.signal), /aborted/);
    assert.equal(target.stored.size, size - 1);
  });

  it('is read only by valid requests of users who may read all keys', async () => {
    const { cluster, call } = await open({ values: { 'version-retention': 600_000 } });
    const after = await call('KAHUNA.BACKUP', 'MOMENT');
    await call('SET', 'k', 'v'.repeat(2_000_000));
    await call('RPUSH', 'list', ...range(200).map(() => 'v'.repeat(10_000)));
    const upTo = await call('KAHUNA.BACKUP', 'MOMENT');
    const changes = (...args: unknown[]) => call('KAHUNA.BACKUP', 'CHANGES', ...args);
    const cursor = Buffer.from((await changes(after, upTo, 0))[0], 'base64url');
    for (const at of cursor.keys()) {
      const mutated = Buffer.from(cursor.map((byte, i) => (i === at ? byte ^ 0x11 : byte))).toString('base64url');
      await changes(after, upTo, mutated).catch((error) => assert.match(error.message, /invalid cursor/));
    }
    await assert.rejects(changes(after, upTo, 'x'), /invalid cursor/);
    await assert.rejects(changes(upTo, after, 0), /syntax error/);
    await assert.rejects(changes(0, upTo, 0), /must be an integer/);
    await assert.rejects(changes(after, upTo + 4096 * 30_000, 0), /future|ahead/);
    await call('ACL', 'SETUSER', 'some', 'on', 'nopass', '+@all', '~app:*');
    await call('AUTH', 'some', 'x');
    await assert.rejects(changes(after, upTo, 0), /NOPERM/);
    assert.deepEqual(cluster.failures, []);
  });
});
