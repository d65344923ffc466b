/**
 * kahuna-cli with other programs: TLS with certificates of openssl, and completion in bash, zsh and fish. Also the
 * special modes of redis-cli.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { delimiter, join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { PROJECT_FOLDER, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { freePorts } from '../../harness/ports.ts';
import { stepLine, type Verdict } from '../../harness/report.ts';
import { checkClusterModes, checkModes } from './redis-cli.ts';

/** Each completes `nodes dr`. zsh completes only on a terminal, so its line is typed into one. */
const SHELLS = {
  bash: `source <(kahuna-cli completion bash); COMP_LINE='kahuna-cli -p 1 nodes dr'; COMP_POINT=\${#COMP_LINE}
    complete -p kahuna-cli && _kahuna_cli && echo "\${COMPREPLY[@]}"`,
  zsh: `zmodload zsh/zpty; zpty inner zsh -f -i
    zpty -w inner 'autoload compinit; compinit -u -D; source <(kahuna-cli completion zsh); PS1=ready$((1+1))'
    zpty -r inner seen '*ready2*'; zpty -w -n inner $'kahuna-cli -p 1 nodes dr\\t'
    zpty -r inner seen '*drain*'; zpty -d inner; print -r -- $seen`,
  fish: "kahuna-cli completion fish | source; complete -C 'kahuna-cli -p 1 nodes dr'",
};

readOptions('node compat/packaging/cli/run.ts', {}, process.argv.slice(2));
const [clusterPort = 0] = await freePorts(1);
const cluster = await startKahuna({ nodes: 1, args: ['--bind', '127.0.0.1', '--cluster-clients', `${clusterPort}`] });
const { folder } = cluster;
const env = { PATH: `${folder}${delimiter}${process.env['PATH']}`, HOME: folder, TERM: 'xterm' };

function run(program: string, args: readonly string[]): Promise<{ code: unknown; text: string }> {
  return new Promise((resolve) => {
    execFile(program, args, { cwd: folder, env, timeout: 60_000 }, (error, out, err) => {
      resolve({ code: error === null ? 0 : error.code, text: out + err });
    }).stdin?.end();
  });
}

/** Through a proxy that is named db.test, and demands a certificate. */
async function checkTls(): Promise<void> {
  for (const name of ['db', 'client']) {
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}.test`;
    assert.equal((await run('openssl', `${request} -keyout ${name}.key -out ${name}.pem`.split(' '))).code, 0);
  }
  const [key, cert, ca] = ['db.key', 'db.pem', 'client.pem'].map((name) => readFileSync(join(folder, name)));
  const proxy = createServer({ key, cert, ca, requestCert: true }, (socket) => {
    pipeline(socket, connect(cluster.endpoints[0]!), socket, () => socket.destroy());
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const { port } = proxy.address() as AddressInfo;
  const me = '--cert client.pem --key client.key';
  const cases: readonly (readonly [string, number, RegExp])[] = [
    [`--tls ${me} --cacert db.pem --sni db.test PING`, 0, /^PONG/],
    [`-u rediss://127.0.0.1:${port} ${me} --insecure slowlog`, 0, /^time +node/],
    [`--tls ${me} --sni db.test PING`, 2, /self.signed/],
    [`--tls ${me} --cacert db.pem --sni other.test PING`, 2, /does not match/],
    ['--tls --insecure PING', 2, /^kahuna-cli: .*\n$/],
    ['PING', 2, /^kahuna-cli: .*\n$/],
    ['--tls --cacert db.key PING', 64, /--cacert has no certificate/],
    ['--tls --cert client.pem --key db.key PING', 64, /no usable pair/],
  ];
  try {
    for (const [line, expected, pattern] of cases) {
      const { code, text } = await run('kahuna-cli', `-p ${port} ${line}`.split(' '));
      assert.equal(code, expected, `${line}: ${text}`);
      assert.match(text, pattern);
    }
  } finally {
    proxy.close();
  }
}

async function step(name: string, program: string, check: () => Promise<void>): Promise<void> {
  const startMs = performance.now();
  const say = (verdict: Verdict, summary: string): void =>
    console.log(stepLine({ name, verdict, summary, tookMs: performance.now() - startMs }));
  try {
    assert.notEqual((await run(program, ['--version'])).code, 'ENOENT', `${program} was not found`);
    await check();
    say('passed', '');
  } catch (error) {
    say('failed', String(error));
    process.exitCode = 1;
  }
}

try {
  const script = `#!/bin/sh\nexec "${process.execPath}" "${join(PROJECT_FOLDER, 'dist/bin/kahuna-cli.js')}" "$@"\n`;
  writeFileSync(join(folder, 'kahuna-cli'), script, { mode: 0o755 });
  await step('TLS', 'openssl', checkTls);
  await step('modes of redis-cli', 'redis-cli', () => checkModes(cluster));
  await step('redis-cli --cluster', 'redis-cli', () => checkClusterModes(clusterPort));
  for (const [shell, lines] of Object.entries(SHELLS)) {
    await step(`completion in ${shell}`, shell, async () =>
      assert.match((await run(shell, ['-c', lines])).text, /drain/),
    );
  }
} finally {
  await cluster.stop();
}
