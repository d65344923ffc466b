/** Complete nodes in virtual time, with clients and a target for their backups. */
import { createBackup } from '../../src/backup/create.ts';
import type { Source } from '../../src/backup/source.ts';
import { ReplyDecoder } from '../../src/resp/decode.ts';
import { ErrorReply } from '../../src/resp/reply.ts';
import { CLIENT_PORT, SmallCluster, type SmallClusterOptions } from '../node/small-cluster.ts';
import { MemoryTarget } from './memory-target.ts';

export const THREE = { members: ['n1', 'n2', 'n3'], latencyMs: 1, values: { partitions: 3 } };
export const range = (count: number) => Array.from({ length: count }, (_, i) => i);
const asBytes = (reply) =>
  Array.isArray(reply) ? reply.map(asBytes) : typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;

/** Unlike TestClient it lets no time pass, so several can wait at once. */
export async function connect(cluster: SmallCluster, host = 'n1') {
  const connecting = cluster.network.host('client').connect({ host, port: CLIENT_PORT, timeoutMs: 1_000 });
  const connection = await cluster.finished(connecting);
  const decoder = new ReplyDecoder();
  const waiting: ((reply: unknown) => void)[] = [];
  connection.attach({
    onData: (chunk) => decoder.push(chunk).forEach((reply) => waiting.shift()!(reply)),
    onDrain: () => undefined,
    onClose: () => undefined,
  });
  return (...argv: readonly unknown[]) =>
    new Promise<any>((resolve, reject) => {
      waiting.push((reply) => (reply instanceof ErrorReply ? reject(new Error(reply.text)) : resolve(reply)));
      const words = argv.map(String).map((word) => `$${word.length}\r\n${word}\r\n`);
      connection.write(Buffer.from(`*${argv.length}\r\n${words.join('')}`, 'latin1'));
    });
}

export async function open(options: SmallClusterOptions = {}, wallAheadMs = 0) {
  const cluster = new SmallCluster(options);
  const { time } = cluster;
  time.stepWall(wallAheadMs);
  const nodes = [];
  for (const name of cluster.members) nodes.push(await cluster.start(name));
  await cluster.ready(...nodes);
  const send = await connect(cluster);
  const own = await connect(cluster);
  const target = new MemoryTarget();
  /** `before` runs before each request, and may fail it. */
  const source = (before = async (_argv: readonly string[]) => {}): Source => ({
    clock: time,
    timers: time,
    call: async (...argv) => {
      await before(argv);
      return asBytes(await own(...argv));
    },
  });
  const start = (flags = {}, beforePage = async (_index: number) => {}) => {
    let index = 0;
    const paged = source(async (argv) => (argv[1] === 'PAGE' ? beforePage(index++) : undefined));
    return createBackup(paged, target, { isIncremental: false, bytesPerSecond: 0, ...flags });
  };
  return {
    cluster,
    node: nodes[0]!.cluster,
    target,
    send,
    source,
    start,
    call: (...argv: readonly unknown[]) => cluster.finished(send(...argv)),
    backup: (...args: Parameters<typeof start>) => cluster.finished(start(...args)),
    sleep: (ms: number) => new Promise<void>((resolve) => time.after(ms, resolve)),
  };
}

/** Clients that move money between accounts of all partitions, whose sum is 0, and count their transfers. */
export async function bank(cluster: SmallCluster) {
  const accounts = range(24).map((i) => `account:${i}`);
  const state = { acknowledged: 0, isOpen: true };
  const tellers = [];
  while (tellers.length < 4) tellers.push(await connect(cluster));
  const work = tellers.map(async (send, teller) => {
    for (let i = 1; state.isOpen; i++) {
      const [from, to] = [accounts[teller * 6 + (i % 6)], accounts[teller * 6 + ((i + 1) % 6)]];
      const steps = [
        send('MULTI'),
        send('DECRBY', from, i),
        send('INCRBY', to, i),
        send('INCR', `count:${teller}`),
        send('EXEC'),
      ];
      if ((await Promise.allSettled(steps)).at(-1)?.status === 'fulfilled') state.acknowledged++;
      await new Promise<void>((resolve) => cluster.time.after(i < 15 ? teller : 300, resolve));
    }
  });
  await cluster.time.until(() => state.acknowledged > 10);
  const sum = (values: string[]) => values.reduce((all, one) => all + Number(one), 0);
  return {
    state,
    close: () => {
      state.isOpen = false;
      return cluster.finished(Promise.all(work));
    },
    audit: async ({ call }) => ({
      sum: sum(await call('MGET', ...accounts)),
      count: sum(await call('MGET', ...range(4).map((teller) => `count:${teller}`))),
    }),
  };
}
