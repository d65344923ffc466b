/** Complete nodes in virtual time, watched through the admin port of n1. */
import assert from 'node:assert/strict';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster } from '../node/small-cluster.ts';

const ADMIN_PORT = 9100;

export type WatchedCluster = Awaited<ReturnType<typeof watchedCluster>>;

export async function watchedCluster(members: readonly string[] = ['n1'], values: Partial<SettingValues> = {}) {
  const world = new SmallCluster({
    members,
    latencyMs: 5,
    values: { partitions: 2, 'admin-port': ADMIN_PORT, ...values },
  });
  const nodes: RunningNode[] = [];
  for (const name of members) nodes.push(await world.start(name, {}, { 'admin-bind': [name] }));
  await world.ready(...nodes);
  const client = await world.client('n1');

  async function must(...argv: readonly string[]): Promise<Reply> {
    const reply = await client.call(...argv);
    if (reply instanceof ErrorReply) assert.fail(reply.text);
    return reply;
  }

  async function send(path: string, headers: Readonly<Record<string, string>>, method = 'GET') {
    const address = { host: 'n1', port: ADMIN_PORT, timeoutMs: 1_000 };
    const connection = await world.finished(world.network.host('browser').connect(address));
    const chunks: Buffer[] = [];
    const answer = new Promise<string>((resolve) => {
      connection.attach({
        onData: (chunk) => chunks.push(Buffer.from(chunk)),
        onDrain: () => undefined,
        onClose: () => resolve(Buffer.concat(chunks).toString()),
      });
    });
    const lines = Object.entries({ Host: 'localhost', ...headers }).map(([name, value]) => `${name}: ${value}\r\n`);
    connection.write(Buffer.from(`${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`));
    return { connection, answer };
  }

  async function ask(method: string, path: string, headers: Readonly<Record<string, string>> = {}) {
    const [head, body] = (await world.finished((await send(path, headers, method)).answer)).split('\r\n\r\n');
    return { status: Number(head.split(' ')[1]), head, body };
  }

  const [get, post] = [ask.bind(null, 'GET'), ask.bind(null, 'POST')];

  /** Stops a node, and gives the others time to notice. */
  async function stop(name: string): Promise<void> {
    await world.finished(nodes[members.indexOf(name)].close(0));
    await world.time.pass(15_000);
  }

  const metrics = async (): Promise<string> => (await get('/metrics')).body;
  return { world, server: nodes[0].server.context, client, must, send, get, post, stop, metrics };
}

/** The text of /metrics while three nodes are healthy, after one has stopped, and after two have. */
export async function exportedMetrics(): Promise<Record<'healthy' | 'degraded' | 'alone', string>> {
  const { world, client, must, stop, metrics } = await watchedCluster(['n1', 'n2', 'n3']);
  await must('SET', 'k', 'v');
  await must('BLPOP', 'jobs', '1');
  await client.call('INCR', 'k');
  await world.time.pass(15_000);
  const healthy = await metrics();
  await stop('n3');
  const degraded = await metrics();
  await stop('n2');
  await client.call('SET', 'k', 'v');
  return { healthy, degraded, alone: await metrics() };
}
