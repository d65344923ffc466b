/**
 * Holders of locks with KEEPALIVE whose machine vanishes, with the real TCP of Linux. The program starts itself again
 * in a network namespace of its own, where it can take the holders' address away.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';

import { RespClient } from '../harness/client.ts';
import { kahunaServer, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { type StepResult, stepLine } from '../harness/report.ts';
import { itemsOf } from '../harness/resp.ts';
import { requireTool } from '../harness/tools.ts';
import { waitFor } from '../harness/wait.ts';

const VANISHING_HOST = '127.0.0.2';
/** Far below TCP's own limits, which are 5 minutes for an idle connection and 15 for unacknowledged bytes. */
const FREE_WITHIN_MS = 60_000;

function ip(words: string): void {
  execFileSync(requireTool('ip'), words.split(' '));
}

/** From now on, the packets for the host leave through a link at whose other end nobody answers. */
function vanish(): void {
  ip(`neighbour add ${VANISHING_HOST} lladdr 02:00:00:00:00:01 dev void`);
  ip(`route add ${VANISHING_HOST}/32 dev void table local`);
}

async function check(): Promise<readonly StepResult[]> {
  assert.deepEqual(Object.keys(networkInterfaces()), [], 'this is a new network namespace');
  ip('link add void type veth peer name void-end');
  for (const link of ['lo', 'void', 'void-end']) ip(`link set ${link} up`);
  execFileSync('sh', ['-c', 'echo 1 > /proc/sys/net/ipv4/conf/void/route_localnet']);
  const cluster = await startKahuna({ nodes: 1 });
  const [{ host, port }] = cluster.endpoints;
  const client = await RespClient.connect({ host, port });
  const lock = (...words: readonly string[]) => client.must('KAHUNA.LOCK', ...words);
  const isHeld = async (name: string) => itemsOf(await lock('INFO', name)).length > 0;
  const keep = (name: string, localAddress: string): Socket => {
    const socket = connect({ host, port, localAddress });
    socket.write(`KAHUNA.LOCK ACQUIRE ${name} holder PX 2000 WAIT 600000 KEEPALIVE\r\n`);
    return socket;
  };

  await lock('ACQUIRE', 'waiter', 'other', 'PX', '600000');
  await once(keep('living', host), 'data');
  await once(keep('idle', VANISHING_HOST), 'data');
  keep('waiter', VANISHING_HOST);
  const hasWaiter = async () => itemsOf(await lock('WAITERS', 'waiter')).length > 0;
  await waitFor({ what: 'the waiter', timeoutMs: FREE_WITHIN_MS }, hasWaiter);
  vanish();
  // The reply with the token is never acknowledged.
  await lock('RELEASE', 'waiter', 'other');
  await waitFor({ what: 'the grant', timeoutMs: FREE_WITHIN_MS }, () => isHeld('waiter'));

  const startMs = performance.now();
  const results = await Promise.all(
    ['idle', 'waiter'].map(async (name): Promise<StepResult> => {
      const what = 'the lock of a vanished client is free';
      const outcome = await waitFor({ what, timeoutMs: FREE_WITHIN_MS }, async () => !(await isHeld(name))).then(
        () => ({ verdict: 'passed', summary: what }) as const,
        (error: unknown) => ({ verdict: 'failed', summary: String(error) }) as const,
      );
      return { name, tookMs: performance.now() - startMs, ...outcome };
    }),
  );
  assert.ok(await isHeld('living'), 'a client that is only idle keeps its lock');
  await cluster.stop();
  return results;
}

const OPTIONS = { inside: { default: false, doc: 'the network namespace has been created' } } as const;
if (readOptions('node compat/faults/dead-peers.ts', OPTIONS, process.argv.slice(2)).inside) {
  const results = await check();
  console.log(`\n${results.map(stepLine).join('\n')}`);
  process.exit(results.every(({ verdict }) => verdict === 'passed') ? 0 : 1);
}
const self = [process.execPath, import.meta.filename, '--inside'];
const env = { ...process.env, COMPAT_SERVER: kahunaServer() };
process.exit(spawnSync('unshare', ['--map-root-user', '--net', ...self], { stdio: 'inherit', env }).status ?? 1);
