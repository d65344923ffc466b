import { type CaseGroup, casesOn, filling, type Fixture } from './case.ts';

const list: Fixture = { name: 'a list', build: (size) => filling('RPUSH k', size, (i) => [`element${i}`]) };

const refill = ['RPUSH k a b'];

export const listCases: CaseGroup = {
  cases: casesOn(list, [
    ...['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX'].map((name) => `${name} k a`),
    ...['LPOP k', 'RPOP k 2', 'BLPOP k 0', 'BRPOP k 0', 'LMPOP 1 k LEFT', 'BLMPOP 0 1 k RIGHT COUNT 2'].map(
      (request) => ({ request, after: refill }),
    ),
    'LMOVE k k LEFT RIGHT',
    'BLMOVE k k RIGHT LEFT 0',
    'RPOPLPUSH k other',
    'BRPOPLPUSH k other 0',
    'LLEN k',
    'LINDEX k $middle',
    'LSET k $middle a',
    'LRANGE k 0 9',
    'LRANGE k -10 -1',
    { request: 'LTRIM k 1 -2', after: refill },
  ]),
  dependOnSize: ['LINSERT', 'LREM', 'LPOS'],
};
