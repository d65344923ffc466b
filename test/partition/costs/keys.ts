import { type CaseGroup, casesOn, except, type Exception, filling, type Fixture, PLACES } from './case.ts';
import { set } from './sets.ts';

export const database: Fixture = {
  name: 'the database',
  build: (size) => filling('MSET', size, (i) => [`key${i}`, '1']),
};

const locksAndSequences: Fixture = {
  name: 'the number of locks and sequences',
  build: (size) =>
    Array.from({ length: size / 2 }, (_, i) => [
      `KAHUNA.LOCK ACQUIRE lock${i} owner PX 60000`,
      `KAHUNA.SEQ CREATE sequence${i}`,
    ]).flat(),
};

const RETAINED: Exception = {
  places: PLACES,
  reason: 'If the elements stayed in their slot, a split would have to wait for the end of the retention.',
};

const permits = ['KAHUNA.SEMAPHORE ACQUIRE pool$run owner PX 60000 LIMIT 3'];
const held = ['KAHUNA.LOCK ACQUIRE lock$run owner PX 60000'];
const sequence = ['KAHUNA.SEQ CREATE sequence$run'];

export const keyCases: CaseGroup = {
  cases: [
    ...casesOn(database, [
      'DBSIZE',
      'RANDOMKEY',
      'SCAN 0',
      'KAHUNA.SCAN 0 PREFIX key',
      'KAHUNA.GET key1',
      'KAHUNA.SET key1 1',
      'KAHUNA.HISTORY key1',
      'KAHUNA.REVISIONS key1',
      'KAHUNA.THROTTLE rate$run 9 1 60',
      'CL.THROTTLE rate$run 9 1 60',
      'COPY key1 new$run',
      { request: 'SWAPDB 0 1', after: ['SWAPDB 0 1'] },
      { request: 'FLUSHDB', isDestructive: true },
      { request: 'FLUSHALL', isDestructive: true },
      'OBJECT HELP',
      ...held,
      'KAHUNA.LOCK MACQUIRE 2 a$run b$run owner PX 60000',
      ...[
        'KAHUNA.LOCK EXTEND lock$run owner PX 90000',
        'KAHUNA.LOCK RELEASE lock$run owner',
        'KAHUNA.LOCK BREAK lock$run',
        'KAHUNA.LOCK INFO lock$run',
        'KAHUNA.LOCK OBSERVE lock$run 0',
        'KAHUNA.LOCK TOKEN lock$run',
        'KAHUNA.FENCE lock$run 1',
      ].map((request) => ({ request, before: held })),
      { request: 'KAHUNA.LOCK WAITERS lock$run', before: held, reply: /^\*0/ },
      'KAHUNA.LOCK LIST 0',
      ...permits,
      ...[
        'EXTEND pool$run owner PX 90000',
        'RELEASE pool$run owner',
        'BREAK pool$run',
        'INFO pool$run',
        'TOKEN pool$run',
      ].map((words) => ({
        request: `KAHUNA.SEMAPHORE ${words}`,
        before: permits,
      })),
      { request: 'KAHUNA.SEMAPHORE WAITERS pool$run', before: permits, reply: /^\*0/ },
      'KAHUNA.SEMAPHORE LIST 0',
      'KAHUNA.SEMAPHORE HELP',
      'KAHUNA.SEQ LIST 0',
      'KAHUNA.LOCK HELP',
      ...sequence,
      ...['NEXT sequence$run', 'RESERVE sequence$run 10', 'GET sequence$run', 'DELETE sequence$run'].map((words) => ({
        request: `KAHUNA.SEQ ${words}`,
        before: sequence,
      })),
      { request: 'KAHUNA.SEQ UPDATE sequence$run AFTER 10', before: sequence },
      'KAHUNA.SEQ HELP',
    ]),
    ...casesOn(locksAndSequences, ['KAHUNA.LOCK LIST 0', 'KAHUNA.SEQ LIST 0']),
    ...except(
      RETAINED,
      casesOn({ ...set, name: 'a set whose old versions are retained', retainsVersions: true }, [
        { request: 'RENAME k other', after: ['RENAME other k'] },
        { request: 'RENAMENX k other', after: ['RENAME other k'] },
      ]),
    ),
    ...casesOn(set, [
      ...['EXISTS', 'TOUCH', 'TYPE', 'OBJECT ENCODING', 'OBJECT REFCOUNT', 'MEMORY USAGE'].map((name) => `${name} k`),
      { request: 'OBJECT IDLETIME k', reply: /^:/ },
      { request: 'OBJECT FREQ k', reply: /^:/ },
      'EXPIRE k 1000',
      'PEXPIRE k 1000000',
      'EXPIREAT k 1800000000',
      'PEXPIREAT k 1800000000000',
      ...['TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME'].map((name) => `${name} k`),
      { request: 'PERSIST k', before: ['EXPIRE k 1000'] },
      { request: 'RENAME k {k}2', after: ['RENAME {k}2 k'] },
      { request: 'RENAMENX k {k}2', after: ['RENAME {k}2 k'] },
      { request: 'RENAME k other', after: ['RENAME other k'] },
      { request: 'RENAMENX k other', after: ['RENAME other k'] },
      { request: 'MOVE k 1', after: ['SWAPDB 0 1'] },
      { request: 'DEL k', isDestructive: true },
      { request: 'UNLINK k', isDestructive: true },
    ]),
  ],
  dependOnSize: ['KEYS', 'DUMP', 'RESTORE', 'SORT', 'SORT_RO'],
};
