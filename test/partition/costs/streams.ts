import { type CaseGroup, casesOn, type Fixture } from './case.ts';

const stream: Fixture = {
  name: 'a stream',
  build: (size) => [
    ...Array.from({ length: size }, (_, i) => `XADD k ${i + 1}-0 field value`),
    'XGROUP CREATE k group 0',
    'XREADGROUP GROUP group reader COUNT 50 STREAMS k >',
  ],
};

/** One consumer has acknowledged none of the entries, except that the last ones went to another. */
const backlog: Fixture = {
  name: 'the pending entries of a group',
  build: (size) => [
    ...stream.build(size),
    `XREADGROUP GROUP group reader COUNT ${size - 55} STREAMS k >`,
    'XREADGROUP GROUP group last STREAMS k >',
    // The first command that asks for a consumer builds the index.
    'XPENDING k group',
  ],
};

const backlogCases = [
  ...casesOn(backlog, [
    'XINFO STREAM k',
    'XPENDING k group $middle + 5',
    { request: 'XPENDING k group IDLE 1 - + 5', waitMs: 10 },
    'XCLAIM k group reader 0 $middle-0',
    'XAUTOCLAIM k group reader 0 $middle COUNT 2',
    'XREADGROUP GROUP group reader CLAIM 0 COUNT 2 STREAMS k >',
    { request: 'XREADGROUP GROUP group reader CLAIM 100000000 STREAMS k >', reply: /^\*-1/ },
    { request: 'XNACK k group FAIL IDS 1 $middle-0', after: ['XCLAIM k group reader 0 $middle-0'] },
    { request: 'XDELEX k ACKED IDS 1 $middle-0', reply: /:2/ },
    { request: 'XTRIM k ACKED MAXLEN 10', reply: /^:0/ },
    { request: 'XACK k group $middle-0', after: ['XCLAIM k group reader 0 $middle-0 FORCE'] },
    { request: 'XREADGROUP GROUP group reader STREAMS k >', before: ['XADD k 9000000000000-$run field value'] },
  ]),
  ...casesOn(backlog, [
    'XPENDING k group',
    'XPENDING k group - + 5 last',
    'XREADGROUP GROUP group last COUNT 5 STREAMS k 0',
    'XINFO GROUPS k',
    'XINFO CONSUMERS k group',
    'XINFO STREAM k FULL',
    { request: 'XGROUP DELCONSUMER k group idle', before: ['XGROUP CREATECONSUMER k group idle'], reply: /^:0/ },
  ]),
];

const producers: Fixture = {
  name: 'the idempotent producers of a stream',
  build: (size) => [
    'XADD k 1-0 field value',
    'XCFGSET k IDMP-DURATION 86400',
    ...Array.from({ length: size }, (_, i) => `XADD k IDMP p${i} first * field value`),
  ],
};

export const streamCases: CaseGroup = {
  cases: [
    ...backlogCases,
    ...casesOn(producers, [
      'XADD k IDMP p$middle $run * field value',
      'XADD k IDMP p1 first * field value',
      'XIDMPRECORD k p$middle again$run 1-0',
      'XINFO STREAM k',
    ]),
    ...casesOn(stream, [
      'XADD k 9000000000000-$run field value',
      'XLEN k',
      'XRANGE k $middle + COUNT 5',
      'XREVRANGE k + - COUNT 5',
      'XREAD COUNT 5 STREAMS k $middle',
      'XREADGROUP GROUP group reader COUNT 1 STREAMS k >',
      'XREADGROUP GROUP group reader COUNT 5 STREAMS k 0',
      'XPENDING k group',
      'XCLAIM k group other 0 40-0',
      'XAUTOCLAIM k group other 0 0 COUNT 2',
      { request: 'XACK k group 1-0', before: ['XCLAIM k group reader 0 1-0 FORCE'] },
      { request: 'XDEL k 9000000000000-$run', before: ['XADD k 9000000000000-$run field value'] },
      { request: 'XDELEX k DELREF IDS 1 9000000000000-$run', before: ['XADD k 9000000000000-$run field value'] },
      {
        request: 'XACKDEL k group IDS 1 9000000000000-$run',
        before: ['XADD k 9000000000000-$run field value', 'XCLAIM k group reader 0 9000000000000-$run FORCE'],
      },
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
      'XINFO STREAM k FULL',
      'XINFO HELP',
      'XADD k MINID ~ $middle LIMIT 10 9000000000000-$run field value',
      'XADD k MAXLEN ~ 10 LIMIT 10 9000000000000-$run field value',
      { request: 'XTRIM k MINID ~ $middle LIMIT 10', reply: /^:0/ },
    ]),
  ],
  dependOnSize: ['XGROUP|DESTROY', 'XCFGSET'],
};
