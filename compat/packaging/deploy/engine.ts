/**
 * Stands in for a container engine and its name server, without privileges. A container is a real process with a
 * loopback address of its own. Its command and environment are those of the manifest, except that:
 *
 * - paths below a mount point lead to the volume's folder,
 * - the well-known ports are replaced with free ones,
 * - it listens on its own address instead of all addresses,
 * - host names are answered from a file, slowly, and no query leaves the machine.
 */
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

import { kahunaServer } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { describeEnd, ServerProcess, temporaryFolder } from '../../harness/process.ts';
import { within } from '../../harness/wait.ts';

const WELL_KNOWN_PORTS = [6379, 6380, 6381, 7101, 9100];
/** Longer than a node waits for a name whose address it knows, so it tries the outdated address first. */
const LOOKUP_MS = 300;
/** Time between the start of a container and the publication of its address. */
const PUBLISH_MS = 1_500;
export const LIMIT_MS = 90_000;

/** A container finds its own name at once, as in /etc/hosts. */
const RESOLVER = `
const dns = require('node:dns'), fs = require('node:fs'), net = require('node:net'), real = dns.lookup;
dns.lookup = (host, options, done = options) => {
  if (net.isIP(host) !== 0) return real(host, options, done);
  const answer = (addresses = []) => {
    if (addresses.length === 0) done(Object.assign(new Error('getaddrinfo ENOTFOUND ' + host), { code: 'ENOTFOUND' }));
    else if (options.all) done(null, addresses.map((address) => ({ address, family: 4 })));
    else done(null, addresses[0], 4);
  };
  if (host === process.env.OWN_NAME) setImmediate(answer, [process.env.OWN_ADDRESS]);
  else setTimeout(() => answer(JSON.parse(fs.readFileSync(process.env.HOSTS_FILE, 'utf8'))[host]), ${LOOKUP_MS});
};`;

export interface Container {
  readonly name: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** By mount point, the name of a volume. */
  readonly mounts: ReadonlyMap<string, string>;
  /** Present for a container that runs a node. */
  readonly host?: { readonly name: string; readonly address: string };
}

export class Engine {
  readonly folder = temporaryFolder('deploy');
  readonly #ports: ReadonlyMap<number, number>;
  readonly #names = new Map<string, readonly string[]>();
  #addressCount = 0;
  #runCount = 0;

  private constructor(ports: readonly number[]) {
    this.#ports = new Map(WELL_KNOWN_PORTS.map((port, i) => [port, ports[i] ?? 0]));
    writeFileSync(join(this.folder, 'resolver.cjs'), RESOLVER);
    this.#storeNames();
    // The image has such links too.
    const bin = join(this.folder, 'bin');
    mkdirSync(bin);
    symlinkSync(process.execPath, join(bin, 'node'));
    for (const name of ['kahuna-server', 'kahuna-cli'])
      symlinkSync(join(dirname(kahunaServer()), `${name}.js`), join(bin, name));
  }

  static async open(): Promise<Engine> {
    return new Engine(await freePorts(WELL_KNOWN_PORTS.length));
  }

  /** The free port that stands for a well-known one. */
  port(wellKnown: number): number {
    return this.#ports.get(wellKnown) ?? wellKnown;
  }

  newAddress(): string {
    return `127.77.0.${++this.#addressCount}`;
  }

  /** The folder of a volume, which is created at its first use. */
  volume(name: string): string {
    const folder = join(this.folder, 'volumes', name);
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  publish(name: string, addresses: readonly string[]): void {
    this.#names.set(name, addresses);
    this.#storeNames();
  }

  #storeNames(): void {
    const file = join(this.folder, 'hosts.json');
    writeFileSync(`${file}.new`, JSON.stringify(Object.fromEntries(this.#names)));
    renameSync(`${file}.new`, file);
  }

  start({ name, command, env, mounts, host }: Container): ServerProcess {
    const local = (text: string): string => this.#localized(text, mounts);
    const [program = '', ...args] = command.map(local);
    const own = host === undefined ? [] : [`--bind=${host.address}`, `--admin-bind=${host.address}`];
    const started = ServerProcess.start({
      name,
      command: join(this.folder, 'bin', program),
      args: [...args, ...own],
      logFile: join(this.folder, `${name}.log`),
      env: {
        ...Object.fromEntries(Object.entries(env).map(([key, text]) => [key, isSecret(key) ? text : local(text)])),
        PATH: `${join(this.folder, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`,
        NODE_OPTIONS: `--require ${JSON.stringify(join(this.folder, 'resolver.cjs'))}`,
        HOSTS_FILE: join(this.folder, 'hosts.json'),
        OWN_NAME: host?.name ?? '',
        OWN_ADDRESS: host?.address ?? '',
      },
    });
    if (host !== undefined) {
      setTimeout(() => {
        if (started.isRunning) this.publish(host.name, [host.address]);
      }, PUBLISH_MS).unref();
    }
    return started;
  }

  /** Runs a container to its end, and returns its output. Throws unless it succeeds. */
  async run(container: Container): Promise<string> {
    const started = this.start({ ...container, name: `${container.name}-${++this.#runCount}` });
    const end = await within(`the end of ${container.name}`, LIMIT_MS, started.ended);
    const output = readFileSync(started.logFile, 'utf8');
    if (end.code !== 0) throw new Error(`${container.name} ended with ${describeEnd(end)}: ${output}`);
    return output;
  }

  #localized(text: string, mounts: Container['mounts']): string {
    const withPorts = text.replace(/\b\d{4}\b/g, (port) => String(this.#ports.get(Number(port)) ?? port));
    return withPorts.replace(/(?<=^|=)\/[a-z]+(?=\/|$)/, (point) => {
      const volume = mounts.get(point);
      if (volume === undefined) throw new Error(`no volume is mounted at ${point}, which "${text}" needs`);
      return this.volume(volume);
    });
  }
}

function isSecret(variable: string): boolean {
  return /PASS|SECRET/.test(variable);
}
