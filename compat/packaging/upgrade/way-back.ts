/** A single node tries this build with `finalize-upgrades no`, and returns to the last release. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createNodes, TIMEOUT_MS } from './nodes.ts';
import type { Builds } from './releases.ts';

const HELD = ['--finalize-upgrades', 'no'];

export async function tryAndGoBack({ released, current }: Builds): Promise<void> {
  const [node = assert.fail()] = await createNodes(1, []);
  const backups = `${node.dataFolder}-backups`;
  const cli = async (server: string, ...words: readonly string[]): Promise<string> => {
    const command = [join(dirname(server), 'kahuna-cli.js'), '-p', String(node.endpoint.port), ...words];
    return (await promisify(execFile)(process.execPath, command)).stdout;
  };
  /** Each start finds the locks of the earlier ones, and takes another. */
  const restart = async (server: string, ...flags: readonly string[]): Promise<void> => {
    if (node.isRunning) await node.stop();
    node.startWith(server, ...flags);
    await node.untilReady(TIMEOUT_MS);
    await node.withClient(async (client) => {
      await client.set(`lock${node.boots}`, 'owner', 'EX', 3_600, 'NX');
      for (let i = 1; i <= node.boots; i++)
        assert.equal(await client.call('KAHUNA.FENCE', `lock${i}`, 'OWNER', 'owner'), 'OK');
    });
  };

  await restart(released);
  await cli(current, 'backup', 'create', backups);
  await restart(current, ...HELD);
  assert.match(await cli(current, 'status'), /the upgrade is not finalized/);
  assert.match(await cli(current, 'doctor'), /kahuna-cli upgrade finalize/);
  await restart(released);
  await restart(current, ...HELD);
  await cli(current, 'backup', 'create', backups);
  await node.stop();
  node.wipe();
  await cli(released, 'restore', backups, node.dataFolder);
  await restart(released);

  await restart(current, ...HELD);
  await cli(current, 'upgrade', 'finalize');
  assert.doesNotMatch(await cli(current, 'status'), /finalized/);
  await cli(current, 'backup', 'create', backups);
  await assert.rejects(cli(released, 'restore', backups, `${node.dataFolder}-late`), /use a newer kahuna-cli/);
  await node.kill();
}
