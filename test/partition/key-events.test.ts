/**
 * Events of keys at a leader: those of a client's command travel with its answer, and so leave after the commit; those
 * that no client causes leave with their entry.
 */
import { strict as assert } from 'node:assert';
import { eventBitsOf } from '../../src/commands/framework/key-events.ts';
import { type Announcement, isKeyEvent } from '../../src/commands/framework/publication.ts';
import { hasPublications, splitPublications } from '../../src/partition/records/publications.ts';
import { AnnouncementsOfEntries } from '../../src/partition/replica/entry-announcements.ts';
import { OK } from '../../src/resp/reply.ts';
import { specOf, TestLeader } from './leader.ts';

const ALL = 'KEg$lshzxetd';
/** The node of the requests. */
const CLIENTS = 2;
/** Like a step of a transaction, its answer carries no events. */
const INTERNAL_GET = { ...specOf(['GET']), origin: 'node' } as const;

async function leaderFor(letters: string): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.eventDemand.told(CLIENTS, eventBitsOf(letters));
  return leader;
}

function named(announcements: readonly Announcement[]): readonly string[] {
  return announcements.map((one) => (isKeyEvent(one) ? `${one.name} ${one.key}` : 'a message'));
}

function eventsWith(leader: TestLeader, name: string): readonly string[] {
  const reply = leader.replies.get(name) ?? null;
  return hasPublications(reply) ? named(splitPublications(reply).publications) : [];
}

const allAnnounced = (leader: TestLeader): readonly string[] => [...leader.announced.values()].flatMap(named);

describe('the events of a command', () => {
  it('come with its answer, in the order of its changes, after the commit', async () => {
    const leader = await leaderFor(ALL);
    leader.submit('set', ['SET', 'k', 'v', 'EX', '100']);
    leader.endTurn();
    assert.equal(leader.replies.has('set'), false);
    await leader.settle();
    assert.deepEqual(eventsWith(leader, 'set'), ['set k', 'expire k']);
    leader.submitTransaction('exec', [
      ['RPUSH', 'l', 'x'],
      ['LPOP', 'l'],
    ]);
    await leader.settle();
    assert.deepEqual(eventsWith(leader, 'exec'), ['rpush l', 'lpop l', 'del l']);
    assert.deepEqual(allAnnounced(leader), []);
  });

  it('are those that someone wants', async () => {
    const leader = await leaderFor('Kg');
    leader.submit('one', ['SET', 'k', 'v', 'EX', '100']);
    await leader.settle();
    assert.deepEqual(eventsWith(leader, 'one'), ['expire k']);
    leader.eventDemand.told(CLIENTS, eventBitsOf('gnm$'));
    leader.submit('two', ['SET', 'k', 'v', 'EX', '100']);
    await leader.settle();
    assert.equal(leader.replies.get('two'), OK);
  });

  it('are none if it has changed nothing, also within a transaction', async () => {
    const leader = await leaderFor(ALL);
    leader.submitTransaction('exec', [
      ['SET', 'k', 'v'],
      ['MSET', 'l', '1', 'k'],
      ['INCR', 'k'],
      ['DEL', 'absent'],
    ]);
    await leader.settle();
    assert.deepEqual(eventsWith(leader, 'exec'), ['set k']);
  });

  it('tell of new keys, and of keys that were not found', async () => {
    const leader = await leaderFor('Enm');
    for (const argv of [
      ['SET', 'k', 'v'],
      ['SET', 'k', 'w'],
      ['GET', 'absent'],
    ]) {
      leader.submit(argv.join(' '), argv);
      await leader.settle();
    }
    assert.deepEqual(eventsWith(leader, 'SET k v'), ['new k']);
    assert.deepEqual(eventsWith(leader, 'SET k w'), []);
    assert.deepEqual(eventsWith(leader, 'GET absent'), ['keymiss absent']);
  });
});

describe('a key that expires', () => {
  it('is told once, with the entry that deletes it', async () => {
    const leader = await leaderFor('Kx');
    await leader.ask('SET', 'k', 'v', 'PX', '100');
    leader.pass(101);
    leader.endTurn();
    assert.equal(leader.announced.size, 0);
    leader.commit();
    assert.deepEqual(
      [...leader.announced].map(([index, all]) => [index, named(all)]),
      [[leader.entries.length, ['expired k']]],
    );
    await leader.settle();
    assert.equal(await leader.ask('GET', 'k'), '$-1');
    assert.equal(leader.announced.size, 1);
  });

  it('is handed to the replica if leadership ends before its entry has committed', async () => {
    const leader = await leaderFor('Kx');
    await leader.ask('SET', 'k', 'v', 'PX', '100');
    leader.pass(101);
    leader.endTurn();
    leader.term++;
    leader.leaderState.end();
    assert.deepEqual(
      leader.handedOver.map(({ index, term, announcements }) => [index, term, named(announcements)]),
      [[leader.entries.length, 1, ['expired k']]],
    );
  });

  for (const [finder, find] of [
    ['the timer', (leader: TestLeader): unknown => leader.pass(50)],
    ['a command that fails', (leader: TestLeader): unknown => leader.submit('fails', ['RENAME', 'k', 'other'])],
    [
      'a request of another node',
      (leader: TestLeader): unknown => leader.submitSpec('node', INTERNAL_GET, ['GET', 'k']),
    ],
  ] as const) {
    it(`is told after the SET that is still in the open batch, if ${finder} finds it`, async () => {
      const leader = await leaderFor(ALL);
      leader.submit('set', ['SET', 'k', 'v', 'PX', '2']);
      leader.nowMs += 5;
      leader.leaderState.time.pass();
      const events: string[] = [];
      leader.onAnswer = (name) => events.push(...eventsWith(leader, name));
      leader.onPublish = (announcements) => events.push(...named(announcements));
      find(leader);
      leader.submit('again', ['SET', 'k', 'w']);
      await leader.settle();
      assert.deepEqual([events, allAnnounced(leader)], [['set k', 'expire k', 'expired k', 'set k'], ['expired k']]);
    });
  }

  it('is told with the answer to the command that finds it', async () => {
    const leader = await leaderFor('Kx$');
    await leader.ask('SET', 'k', 'v', 'PX', '100');
    leader.nowMs += 101;
    leader.leaderState.nextSlice();
    leader.submit('append', ['APPEND', 'k', 'w']);
    await leader.settle();
    assert.deepEqual(eventsWith(leader, 'append'), ['expired k', 'append k']);
    assert.equal(leader.announced.size, 0);
  });
});

describe('messages of log entries', () => {
  const event = (key: string): readonly Announcement[] => [{ eventClass: 1, name: 'expired', database: 0, key }];

  it('leave when the entry has committed, also under a later leader, and never if another has replaced it', () => {
    const left: string[] = [];
    const waiting = new AnnouncementsOfEntries((announcements) => left.push(...named(announcements)));
    waiting.add({ index: 5, term: 1, announcements: event('a') });
    waiting.add({ index: 6, term: 1, announcements: event('b') });
    waiting.committed({ index: 4, term: 1 });
    assert.deepEqual(left, []);
    waiting.committed({ index: 5, term: 1 });
    waiting.committed({ index: 6, term: 2 });
    assert.deepEqual(left, ['expired a']);
    waiting.add({ index: 8, term: 3, announcements: event('c') });
    waiting.add({ index: 9, term: 3, announcements: event('d') });
    // A snapshot has brought the entry before.
    waiting.committed({ index: 9, term: 3 });
    assert.deepEqual(left, ['expired a', 'expired d']);
  });
});
