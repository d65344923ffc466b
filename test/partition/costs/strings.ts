import { type CaseGroup, casesOn, type Fixture } from './case.ts';
import { database } from './keys.ts';

/** Both sizes are stored in pages. */
const longString: Fixture = { name: 'a long string', build: (size) => [['SET', 'k', 'x'.repeat(128 * size)]] };

const present = ['SET new 1'];

export const stringCases: CaseGroup = {
  cases: [
    ...casesOn(database, [
      ...['GET', 'INCR', 'STRLEN', 'DIGEST'].map((name) => `${name} key$middle`),
      'INCRBY key1 20',
      'DECR key1',
      'DECRBY key1 2',
      'INCRBYFLOAT key2 0.5',
      'INCREX key3',
      'SET new$run 1',
      'SETNX new$run 1',
      'SETEX new$run 1000 1',
      'PSETEX new$run 1000000 1',
      'GETSET key4 1',
      'GETEX key5 EX 1000',
      ...['GETDEL new', 'DELIFEQ new 1', 'DELEX new IFEQ 1'].map((request) => ({ request, before: present })),
      'MGET key1 absent',
      'MSET key6 1 new$run 1',
      'MSETNX new$run 1',
      'MSETEX 1 new$run 1 EX 1000',
      'PFADD sketch element$run',
      'PFCOUNT sketch',
      'PFMERGE merged sketch',
    ]),
    ...casesOn(longString, [
      { request: 'RENAME k {k}2', after: ['RENAME {k}2 k'] },
      { request: 'RENAME k other', after: ['RENAME other k'] },
      { request: 'MOVE k 1', after: ['SWAPDB 0 1'] },
      'STRLEN k',
      'GETRANGE k 100 109',
      'SUBSTR k 100 109',
      'SETRANGE k 100 $run',
      'APPEND k x',
      'GETBIT k 1',
      'SETBIT k 2 1',
      'BITFIELD k INCRBY u8 800 1',
      'BITFIELD_RO k GET u8 800',
      'EXISTS k',
      'TOUCH k',
      'MEMORY USAGE k',
      { request: 'SETNX k short', reply: /^:0/ },
      { request: 'SET k short XX KEEPTTL', isDestructive: true },
      { request: 'PERSIST k', before: ['EXPIRE k 1000'] },
      'TYPE k',
      'EXPIRE k 1000',
      'TTL k',
      { request: 'SET k short', isDestructive: true },
      { request: 'DEL k', isDestructive: true },
    ]),
  ],
  dependOnSize: ['BITCOUNT', 'BITPOS', 'BITOP', 'LCS'],
};
