/**
 * Kahuna starts from the configuration and ACL files of current servers: from the stock redis.conf, and from files that
 * a real server has written and that name each of its settings, commands and categories. The last check is that
 * of balanced-settings.ts.
 */
import assert from 'node:assert/strict';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { RespClient } from '../../harness/client.ts';
import { provide } from '../../harness/conda.ts';
import { untilReady } from '../../harness/deployment.ts';
import { kahunaServer } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { removeFolder, ServerProcess, temporaryFolder } from '../../harness/process.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { itemsOf, textOf } from '../../harness/resp.ts';
import { checkBalancedSettings } from './balanced-settings.ts';

/** Runs a server with a configuration file, on a free port and with its data in the folder. */
async function withServer(
  [command = '', ...args]: readonly string[],
  folder: string,
  use: (client: RespClient) => Promise<unknown>,
): Promise<void> {
  const [port = 0] = await freePorts(1);
  const server = ServerProcess.start({
    name: command,
    command,
    args: [...args, '--port', String(port), '--bind', '127.0.0.1', '--dir', folder],
    logFile: join(folder, `${port}.log`),
  });
  try {
    const endpoint = { name: command, host: '127.0.0.1', port };
    await untilReady(endpoint, { timeoutMs: 30_000, process: server });
    const client = await RespClient.connect(endpoint);
    await use(client);
    client.close();
  } finally {
    await server.kill();
  }
}

async function texts(client: RespClient, ...words: string[]): Promise<string[]> {
  return itemsOf(await client.must(...words)).map((item) => textOf(item) ?? '');
}

/** Lets the server write both files. */
async function writeFiles(client: RespClient, configFile: string): Promise<void> {
  const commands = await texts(client, 'COMMAND', 'LIST');
  const categories = await texts(client, 'ACL', 'CAT');
  await client.must('ACL', 'SETUSER', 'app', 'on', '>secret', '~app:*', '+@read', '+@write');
  await client.must('ACL', 'SETUSER', 'categories', ...categories.map((name) => `+@${name}`));
  await client.must('ACL', 'SETUSER', 'commands', '+@all', ...commands.map((name) => `-${name}`));
  await client.must('ACL', 'SAVE');
  await client.must('CONFIG', 'REWRITE');
  const settings = await texts(client, 'CONFIG', 'GET', '*');
  for (let at = 0; at < settings.length; at += 2) {
    appendFileSync(configFile, `${settings[at]} ${JSON.stringify(settings[at + 1])}\n`);
  }
}

async function checkUsers(client: RespClient): Promise<void> {
  assert.deepEqual(await texts(client, 'ACL', 'USERS'), ['app', 'categories', 'commands', 'default']);
  assert.match(textOf(await client.must('ACL', 'DRYRUN', 'commands', 'GET', 'k')) ?? '', /no permissions/);
  await client.must('AUTH', 'app', 'secret');
  await client.must('SET', 'app:1', 'v');
  await assert.rejects(client.must('SET', 'other', 'v'), /NOPERM /);
}

async function check(binary: string): Promise<string> {
  const [source = '', target = '', stockTarget = ''] = ['source', 'target', 'stock'].map((name) =>
    temporaryFolder(name),
  );
  const [configFile, aclFile] = [join(source, 'server.conf'), join(source, 'users.acl')];
  writeFileSync(aclFile, '');
  writeFileSync(configFile, `aclfile ${JSON.stringify(aclFile)}\n`);
  await withServer([binary, configFile], source, (client) => writeFiles(client, configFile));
  await withServer([process.execPath, kahunaServer(), configFile], target, checkUsers);
  const lineCount = readFileSync(configFile, 'utf8').split('\n').length - 1;
  // The package of Valkey has no stock file.
  const stockFile = join(dirname(binary), '../etc/redis.conf');
  const hasStockFile = existsSync(stockFile);
  if (hasStockFile) {
    const program = [process.execPath, kahunaServer(), stockFile];
    await withServer(program, stockTarget, (client) => client.must('SET', 'k', 'v'));
  }
  for (const folder of [source, target, stockTarget]) removeFolder(folder);
  return `${lineCount} lines of settings, the ACL file${hasStockFile ? ', and the stock redis.conf' : ''}`;
}

async function resultOf(name: string, run: () => Promise<string>): Promise<StepResult> {
  const startMs = performance.now();
  const outcome = await run().then(
    (summary) => ({ verdict: 'passed', summary }) as const,
    (error: unknown) => ({ verdict: 'failed', summary: String(error) }) as const,
  );
  return { name, tookMs: performance.now() - startMs, ...outcome };
}

const results: StepResult[] = [];
for (const name of ['redis-8', 'valkey-9'] as const) {
  const binary = provide(name);
  results.push(await resultOf(`files of ${name}`, () => check(binary)));
}
results.push(await resultOf('three nodes behind HAProxy', checkBalancedSettings));
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.some(({ verdict }) => verdict === 'failed') ? 1 : 0);
