/**
 * The clients that work while nodes restart. Each checks its own replies and counts. They are ordinary programs over ioredis with its
 * default options: it connects again by itself, and sends again what was not answered. Whatever else a program gets to see is an error.
 */
import { Cluster, Redis } from 'ioredis';

import type { Endpoint } from '../../harness/deployment.ts';
import { pause, within } from '../../harness/wait.ts';

const THINK_MS = 10;
const PIPELINE_COUNT = 20;
const LEASE_MS = 30_000;
const WAIT_MS = 10_000;

/** What one kind of client has met. */
export class Findings {
  readonly latenciesMs: number[] = [];
  readonly errors: string[] = [];
  /** Messages that came while a subscriber was connecting again. Redis promises them to nobody. */
  missedCount = 0;

  async time<T>(work: Promise<T>): Promise<T> {
    const startMs = performance.now();
    const result = await work;
    this.latenciesMs.push(performance.now() - startMs);
    return result;
  }

  expect(what: string, found: unknown, wanted: unknown): void {
    const [is, shall] = [JSON.stringify(found), JSON.stringify(wanted)];
    if (is !== shall) this.errors.push(`${what}: ${is} instead of ${shall}`);
  }
}

export interface Setup {
  readonly balancer: Endpoint;
  readonly nodes: readonly Endpoint[];
  readonly findings: Findings;
  /** Different for each client. */
  readonly id: string;
  readonly isOver: () => boolean;
}

export interface Kind {
  readonly name: string;
  readonly count: number;
  readonly run: (setup: Setup) => Promise<void>;
}

type Client = Redis | Cluster;

const single = ({ balancer }: Setup): Redis => new Redis({ host: balancer.host, port: balancer.port });
const cluster = ({ nodes }: Setup): Cluster => new Cluster(nodes.map(({ host, port }) => ({ host, port })));

/** Does `step` again and again; the first error ends the client. */
async function loop(setup: Setup, client: Client, step: (round: number) => Promise<void>): Promise<void> {
  client.on('error', () => undefined); // it connects again; a request that fails rejects
  try {
    for (let round = 1; !setup.isOver(); round += 1) {
      await step(round);
      await pause(THINK_MS);
    }
  } catch (error) {
    setup.findings.errors.push(String(error));
  }
  client.disconnect();
}

function commands(setup: Setup, client: Client): Promise<void> {
  const { findings, id } = setup;
  return loop(setup, client, async (round) => {
    findings.expect('INCR', await findings.time(client.incr(`count:${id}`)), round);
    findings.expect('SET', await findings.time(client.set(`value:${id}`, round)), 'OK');
    findings.expect('GET', await findings.time(client.get(`value:${id}`)), String(round));
  });
}

function pipelines(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const client = single(setup);
  return loop(setup, client, async (round) => {
    const pipeline = client.pipeline();
    for (let i = 0; i < PIPELINE_COUNT; i += 1) pipeline.incr(`pipeline:${id}`);
    const wanted = Array.from({ length: PIPELINE_COUNT }, (_, i) => [null, (round - 1) * PIPELINE_COUNT + i + 1]);
    findings.expect('pipeline', await findings.time(pipeline.exec()), wanted);
  });
}

function multi(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const client = single(setup);
  return loop(setup, client, async (round) => {
    const replies = await findings.time(client.multi().incr(`multi:a:${id}`).incr(`multi:b:${id}`).exec());
    findings.expect('EXEC', replies, [
      [null, round],
      [null, round],
    ]);
  });
}

/** Each element is taken once, in order, by a client that waits for it. The latency is that of pushing and taking together. */
async function queue(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const [pusher, taker, last] = [single(setup), single(setup), single(setup)];
  let taken: () => void = () => undefined;
  let pushedCount = 0;
  let isOver = false;
  const taking = loop({ ...setup, isOver: () => isOver }, taker, async (round) => {
    const [, element] = (await taker.brpop(`queue:${id}`, 0)) ?? [];
    findings.expect('BRPOP', element, String(round));
    taken();
  });
  await loop(setup, pusher, async (round) => {
    const isTaken = new Promise<void>((resolve) => (taken = resolve));
    pushedCount = round;
    const both = Promise.all([pusher.lpush(`queue:${id}`, round), isTaken]);
    await findings.time(within('an element is taken', WAIT_MS, both));
  });
  isOver = true;
  last.on('error', () => undefined);
  await last.lpush(`queue:${id}`, pushedCount + 1);
  await taking;
  last.disconnect();
}

function sequences(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const client = single(setup);
  return loop(setup, client, async (round) => {
    if (round === 1) await client.call('KAHUNA.SEQ', 'CREATE', id);
    findings.expect('NEXT', await findings.time(client.call('KAHUNA.SEQ', 'NEXT', id)), round);
  });
}

let lockedRounds = 0;

/** All clients of this kind change one number, which is right only if the lock excludes them. */
function locks(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const client = single(setup);
  return loop(setup, client, async () => {
    const token = await findings.time(
      client.call('KAHUNA.LOCK', 'ACQUIRE', 'number', id, 'PX', LEASE_MS, 'WAIT', WAIT_MS),
    );
    if (token === null) throw new Error('the lock was not free in time');
    const number = Number(await client.get('locked'));
    findings.expect('the locked number', number, lockedRounds);
    lockedRounds = number + 1;
    await client.set('locked', lockedRounds);
    findings.expect('RELEASE', await client.call('KAHUNA.LOCK', 'RELEASE', 'number', id), 1);
  });
}

/** Messages arrive in order, none twice. The latency is the time from the publisher to the subscriber. */
async function messages(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const [publisher, subscriber] = [single(setup), single(setup)];
  let last = 0;
  subscriber.on('error', () => undefined);
  subscriber.on('message', (_, text: string) => {
    const [round = 0, sentMs = 0] = text.split(' ').map(Number);
    if (round <= last) findings.errors.push(`message ${round} came behind ${last}`);
    findings.missedCount += Math.max(0, round - last - 1);
    findings.latenciesMs.push(performance.now() - sentMs);
    last = round;
  });
  await subscriber.subscribe(`channel:${id}`);
  await loop(setup, publisher, async (round) => {
    await publisher.publish(`channel:${id}`, `${round} ${performance.now()}`);
  });
  subscriber.disconnect();
}

/** CONFLICT is a proper answer, and asks for another attempt. */
async function untilCommitted(tx: Redis, key: string): Promise<void> {
  for (;;) {
    await tx.call('KAHUNA.TX', 'BEGIN');
    try {
      await tx.set(key, Number(await tx.get(key)) + 1);
      await tx.call('KAHUNA.TX', 'COMMIT');
      return;
    } catch (error) {
      if (!String(error).includes('CONFLICT')) throw error;
      await tx.call('KAHUNA.TX', 'ROLLBACK').catch(() => undefined); // there is none left if COMMIT was refused
    }
  }
}

/** Each transaction has a connection of its own that does not come back, as docs/guides/transactions.md says. */
function transactions(setup: Setup): Promise<void> {
  const { findings, id } = setup;
  const base = single(setup);
  return loop(setup, base, async (round) => {
    findings.expect('transactions', Number(await base.get(`tx:${id}`)), round - 1);
    const tx = base.duplicate({ retryStrategy: () => null });
    tx.on('error', () => undefined);
    try {
      await findings.time(untilCommitted(tx, `tx:${id}`));
    } finally {
      tx.disconnect();
    }
  });
}

export const KINDS: readonly Kind[] = [
  { name: 'commands', count: 4, run: (setup) => commands(setup, single(setup)) },
  { name: 'cluster client', count: 2, run: (setup) => commands(setup, cluster(setup)) },
  { name: 'pipelines', count: 2, run: pipelines },
  { name: 'MULTI', count: 2, run: multi },
  { name: 'blocking pops', count: 2, run: queue },
  { name: 'locks', count: 3, run: locks },
  { name: 'sequences', count: 1, run: sequences },
  { name: 'messages', count: 2, run: messages },
  { name: 'transactions', count: 2, run: transactions },
];
