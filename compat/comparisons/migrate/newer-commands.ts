/** The writes that Redis 8.8 and Valkey 9.1 have beyond those of Redis 7.2, in each form that they log differently. */

/** A full hour in the year 2128. */
export const FUTURE_MS = 1_388_888 * 3_600_000;
const LATER_MS = FUTURE_MS + 3_600_000;

/** All names of keys begin with `p`, so that the commands can be sent several times. */
function common(p: string): string[] {
  const [small, large] = [`${p}:expiring:small`, `${p}:expiring:large`];
  return [
    ...[`SET ${p}:s 1`, `SET ${p}:s 2 IFEQ 1 PXAT ${FUTURE_MS}`, `MSETEX 2 ${p}:m 1 ${p}:n 2 NX PXAT ${FUTURE_MS}`],
    ...[`MSETEX 1 ${p}:m 3 XX KEEPTTL`, `HSET ${small} a 1 b 2 c 3 d 4 e 5`, `HGETDEL ${small} FIELDS 1 c`],
    ...[`HPEXPIREAT ${small} ${FUTURE_MS} NX FIELDS 3 a b absent`, `HPEXPIREAT ${small} ${LATER_MS} GT FIELDS 2 a d`],
    ...[`HPEXPIREAT ${small} 1 FIELDS 1 e`, `HSETEX ${small} FNX PXAT ${FUTURE_MS} FIELDS 2 f 6 g 7`],
    ...[`HSETEX ${small} KEEPTTL FIELDS 1 f 8`, `HINCRBY ${small} f 1`, `HINCRBYFLOAT ${small} g 0.5`],
    ...[`HGETEX ${small} PERSIST FIELDS 1 b`, `HGETEX ${small} PXAT ${LATER_MS} FIELDS 1 d`],
    ...[`HSET ${large} a ${'x'.repeat(100)} b 2`, `HPEXPIREAT ${large} ${FUTURE_MS} FIELDS 1 a`],
  ];
}

function ofRedis(p: string): string[] {
  const [hash, stream, once] = [`${p}:expiring:small`, `${p}:stream`, `${p}:once`];
  return [
    ...common(p),
    ...[`SET ${p}:s 3 IFNE 9 KEEPTTL`, `DELEX ${p}:n IFEQ 2`, `INCREX ${p}:i BYINT 2 PXAT ${FUTURE_MS}`],
    ...[`HSETEX ${hash} FIELDS 1 h 1 PXAT ${FUTURE_MS}`, `HPEXPIREAT ${hash} ${LATER_MS} FIELDS 1 h GT`],
    ...[`BITOP DIFF ${p}:bits ${p}:s ${p}:m`, `ZADD ${p}:z 5 a`, `ZUNIONSTORE ${p}:count 1 ${p}:z AGGREGATE COUNT`],
    ...[`XGROUP CREATE ${stream} group 0 MKSTREAM`, ...[1, 2, 3, 4, 5, 6].map((n) => `XADD ${stream} ${n}-1 n ${n}`)],
    ...[`XREADGROUP GROUP group a STREAMS ${stream} >`, `XREADGROUP GROUP group b COUNT 1 CLAIM 0 STREAMS ${stream} >`],
    ...[`XNACK ${stream} group FAIL IDS 1 5-1`, `XNACK ${stream} group SILENT IDS 1 2-1`],
    ...[`XACKDEL ${stream} group ACKED IDS 1 3-1`, `XDELEX ${stream} DELREF IDS 1 4-1`],
    ...[`XADD ${stream} ACKED MAXLEN ~ 9 LIMIT 5 7-1 n 7`, `XTRIM ${stream} MINID 2 DELREF`],
    ...[`XGROUP CREATE ${once} group 0 MKSTREAM`, `XCFGSET ${once} IDMP-DURATION 86400 IDMP-MAXSIZE 50`],
    ...[`XADD ${once} IDMP producer i * n 1`, `XADD ${once} IDMP producer i * n 1`],
    `XADD ${once} IDMPAUTO producer MAXLEN ~ 9 * n 2`,
  ];
}

function ofValkey(p: string): string[] {
  return [...common(p), `DELIFEQ ${p}:n 2`, `HSETEX ${p}:expiring:small XX FXX PXAT ${LATER_MS} FIELDS 1 f 1`];
}

export const NEWER_SERVERS = {
  'redis-8': { version: '8.8.', commands: ofRedis },
  'valkey-9': { version: '9.1.', commands: ofValkey },
} as const;
