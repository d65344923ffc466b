import { type CaseGroup, casesOn, type Fixture } from './case.ts';

const stream: Fixture = {
  name: 'a stream',
  build: (size) => [
    ...Array.from({ length: size }, (_, i) => `XADD k ${i + 1}-0 field value`),
    'XGROUP CREATE k group 0',
    'XREADGROUP GROUP group reader COUNT 50 STREAMS k >',
  ],
};

export const streamCases: CaseGroup = {
  cases: casesOn(stream, [
    'XADD k 9000000000000-$run field value',
    'XLEN k',
    'XRANGE k $middle + COUNT 5',
    'XREVRANGE k + - COUNT 5',
    'XREAD COUNT 5 STREAMS k $middle',
    'XREADGROUP GROUP group reader COUNT 1 STREAMS k >',
    'XPENDING k group',
    'XCLAIM k group other 0 40-0',
    'XAUTOCLAIM k group other 0 0 COUNT 2',
    { request: 'XACK k group 1-0', before: ['XCLAIM k group reader 0 1-0 FORCE'] },
    { request: 'XDEL k 9000000000000-$run', before: ['XADD k 9000000000000-$run field value'] },
    { request: 'XTRIM k MINID 1', reply: /^:0/ },
    'XSETID k 9000000000000-$run',
    'XGROUP CREATE k new$run $',
    'XGROUP SETID k group 60',
    'XGROUP CREATECONSUMER k group new$run',
    { request: 'XGROUP DELCONSUMER k group idle', before: ['XGROUP CREATECONSUMER k group idle'], reply: /^:0/ },
    'XGROUP HELP',
    'XINFO STREAM k',
    'XINFO GROUPS k',
    'XINFO CONSUMERS k group',
    'XINFO HELP',
  ]),
  dependOnSize: ['XGROUP|DESTROY'],
};
