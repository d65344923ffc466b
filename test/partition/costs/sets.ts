import { type CaseGroup, casesOn, filling, type Fixture } from './case.ts';

export const set: Fixture = { name: 'a set', build: (size) => filling('SADD k', size, (i) => [`member${i}`]) };

const few = ['SADD few member1 member2 absent'];

export const setCases: CaseGroup = {
  cases: casesOn(set, [
    'SADD k new$run',
    { request: 'SREM k new', before: ['SADD k new'] },
    { request: 'SMOVE k other new', before: ['SADD k new'] },
    { request: 'SMOVE other k moved$run', before: ['SADD other moved$run'] },
    'SCARD k',
    { request: 'SISMEMBER k new', before: ['SADD k new'] },
    'SMISMEMBER k member1 absent',
    'SSCAN k 0',
    'SSCAN k 2000000000 COUNT 20',
    'SRANDMEMBER k',
    'SRANDMEMBER k 5',
    'SRANDMEMBER k -5',
    'SPOP k',
    { request: 'SPOP k 3', after: ['SADD k a$run b$run c$run'] },
    // The cost of an intersection is that of its smallest set.
    { request: 'SINTER k few', before: [...few, 'SADD k member1'] },
    { request: 'SINTERCARD 2 k few', before: few },
    { request: 'SINTERSTORE result k few', before: few },
  ]),
  dependOnSize: ['SMEMBERS', 'SUNION', 'SUNIONSTORE', 'SDIFF', 'SDIFFSTORE'],
};
