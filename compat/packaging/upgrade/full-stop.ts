/** The way from the releases beside which this build cannot run. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FATAL_EXIT_CODES } from '../../../src/base/platform.ts';
import { pause, waitFor, within } from '../../harness/wait.ts';
import { createNodes, TIMEOUT_MS, type UpgradableNode } from './nodes.ts';

const PARTITIONS = ['--partitions', '2'];
const KEYS = ['a', 'b', 'c', 'd'];
/** Both nodes try to connect several times within this time, in ms. */
const WATCH_MS = 3_000;

/** Adds one to counters in both partitions, and expects this value. */
function count(node: UpgradableNode, expected: number): Promise<void> {
  return node.withClient(async (client) => {
    for (const key of KEYS) assert.equal(await client.incr(key), expected, `${key} at ${node.name}`);
  });
}

async function start(server: string, ...nodes: readonly UpgradableNode[]): Promise<void> {
  for (const node of nodes) node.startWith(server);
  for (const node of nodes) await node.untilReady(TIMEOUT_MS);
}

/** Names and contents of all files but those that taking the lock writes: its own, and LevelDB's diagnostic log. */
function filesOf({ dataFolder }: UpgradableNode): readonly string[] {
  return readdirSync(dataFolder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => !/\/(lock[^/]*|lock\.db\/.*|LOCK|LOG|LOG\.old)$/.test(path))
    .map((path) => `${path} ${createHash('sha1').update(readFileSync(path)).digest('hex')}`)
    .sort();
}

async function expectRefusal(node: UpgradableNode): Promise<void> {
  const { code } = await within(`${node.name} ends`, TIMEOUT_MS, node.process.ended);
  assert.equal(code, FATAL_EXIT_CODES.incompatible, node.process.logTail());
  assert.match(node.logged(/"level":"error"/).join('\n'), /^[^\n]*0\.4\.0 first .* or stop them all[^\n]*$/);
}

const untilLogged = (node: UpgradableNode, pattern: RegExp): Promise<unknown> =>
  waitFor(
    { what: `${node.name} logs ${String(pattern)}`, timeoutMs: TIMEOUT_MS },
    () => node.logged(pattern).length > 0,
  );

export async function stopAndUpgrade(first: string, current: string): Promise<void> {
  const [n1, n2, n3] = await createNodes(3, PARTITIONS);
  assert.ok(n1 !== undefined && n2 !== undefined && n3 !== undefined);
  await start(first, n1, n2, n3);
  for (const node of [n1, n2, n3]) await node.untilVoting();
  await count(n1, 1);

  // An attempt to upgrade node by node changes nothing.
  await n2.stop();
  const files = filesOf(n2);
  n2.startWith(current);
  await expectRefusal(n2);
  assert.deepEqual(filesOf(n2), files);
  await start(first, n2);
  await count(n2, 2);

  // Nor does a new node that is stopped while it waits for others, or that meets the release only later.
  for (const node of [n1, n2, n3]) await node.stop();
  n1.startWith(current);
  await untilLogged(n1, /once a majority/);
  await n1.stop();
  n3.startWith(current);
  await untilLogged(n3, /once a majority/);
  n1.startWith(first);
  await expectRefusal(n3);
  await start(first, n3);
  await count(n3, 3);

  // The full stop, in which one node is forgotten at first.
  for (const node of [n1, n3]) await node.stop();
  n3.startWith(current);
  await untilLogged(n3, /once a majority/);
  await start(current, n1);
  await n3.untilReady(TIMEOUT_MS);
  n2.startWith(first);
  // From 0.3.0 on, an outdated node notices that itself, and exits.
  const isRefused = (): boolean => !n2.isRunning || [n1, n3].every((node) => node.logged(/too old/).length > 0);
  await waitFor({ what: 'the refusal of n2', timeoutMs: TIMEOUT_MS }, isRefused);
  await pause(WATCH_MS);
  for (const node of [n1, n3])
    assert.ok(node.logged(/too old|was refused|link down/).length <= 1, node.process.logTail());
  await count(n1, 4);
  if (n2.isRunning) await n2.stop();
  else assert.equal(n2.process.end?.code, FATAL_EXIT_CODES.incompatible, n2.process.logTail());
  await start(current, n2);
  await n1.stop();
  await n2.untilVoting();
  await count(n2, 5);
  await Promise.all([n2.kill(), n3.kill()]);
}

export async function upgradeSingleNode(first: string, current: string): Promise<void> {
  const [node = assert.fail()] = await createNodes(1, PARTITIONS);
  for (const [i, server] of [first, current].entries()) {
    await start(server, node);
    await count(node, i + 1);
    await node.stop();
  }
}
