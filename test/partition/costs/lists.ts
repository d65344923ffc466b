import { type Case, type CaseGroup, casesOn, filling, type Fixture } from './case.ts';

const list: Fixture = { name: 'a list', build: (size) => filling('RPUSH k', size, (i) => [`element${i}`]) };

/** The index of an element cannot be computed from its position. */
const unevenList: Fixture = {
  name: 'a list after LREM and LINSERT',
  build: (size) => [...list.build(size), 'LREM k 1 element60', 'LINSERT k BEFORE element70 inserted'],
};

const refill = ['LPUSH k a b', 'RPUSH k a b'];

function nearTheEnds(fixture: Fixture): readonly Case[] {
  const [first, last] = [['LPUSH k a b first$run c'], ['RPUSH k a b last$run c']];
  return casesOn(fixture, [
    ...['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX'].map((name) => `${name} k a`),
    ...['LPOP k', 'RPOP k 2', 'BLPOP k 0', 'BRPOP k 0', 'LMPOP 1 k LEFT', 'BLMPOP 0 1 k RIGHT COUNT 2'].map(
      (request) => ({ request, after: refill }),
    ),
    'LMOVE k k LEFT RIGHT',
    'BLMOVE k k RIGHT LEFT 0',
    'RPOPLPUSH k other',
    'BRPOPLPUSH k other 0',
    'LLEN k',
    'LINDEX k 5',
    'LINDEX k -5',
    'LSET k -5 a',
    'LRANGE k 0 9',
    'LRANGE k -10 -1',
    { request: 'LTRIM k 1 -2', after: refill },
    { request: 'LPOS k first$run', before: first },
    { request: 'LPOS k last$run RANK -1', before: last },
    { request: 'LPOS k absent COUNT 0 MAXLEN 20', reply: /^\*0/ },
  ]);
}

/** These leave a list uneven, so they have a fixture of their own. */
const searches = casesOn({ ...list, name: 'a list that is searched' }, [
  { request: 'LREM k 1 first$run', before: ['LPUSH k a first$run b'] },
  { request: 'LREM k -1 last$run', before: ['RPUSH k a last$run b'] },
  { request: 'LINSERT k AFTER first$run a', before: ['LPUSH k a first$run b'] },
]);

const inTheMiddle = ['LINDEX k $middle', 'LSET k $middle a', 'LRANGE k $middle $middle'];

export const listCases: CaseGroup = {
  cases: [
    ...nearTheEnds(list),
    ...casesOn(list, inTheMiddle),
    ...nearTheEnds(unevenList),
    // Redis too walks from the nearer end up to the index.
    ...casesOn(
      unevenList,
      inTheMiddle.map((request) => ({ request, isInMemoryOnly: true })),
    ),
    ...searches,
  ],
  dependOnSize: [],
};
