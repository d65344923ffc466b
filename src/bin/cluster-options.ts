/** The command line of kahuna-cluster. */
import { KahunaError } from '../base/errors.ts';
import { settingOfFlag } from '../config/parse.ts';

const DEFAULT_PORTS = '7001,7002,7003';
const DEFAULT_DIRECTORY = 'data/cluster';
const OWN_FLAGS = ['--ports', '--dir', '--admin-port'];
export const CLUSTER_PORT_OFFSET = 100;
export const PORT_MAX = 65_535;

export interface ClusterArguments {
  readonly ports: readonly number[];
  /** One for each node; null if none was given. */
  readonly adminPorts: readonly number[] | null;
  readonly directory: string;
  readonly flags: readonly string[];
}

/** Throws KahunaError: 'USAGE', or a SettingError for a flag that no node would accept. */
export function readClusterArguments(words: readonly string[], environment: NodeJS.ProcessEnv = {}): ClusterArguments {
  const given = new Map<string, string>();
  const flags: string[] = [];
  /** Words without -- are values of the flag before them, if that flag is for the nodes. */
  let isValue = false;
  for (let i = 0; i < words.length; i++) {
    const word = words[i] ?? '';
    const [name = '', ...rest] = word.split('=');
    if (!OWN_FLAGS.includes(name)) {
      if (!word.startsWith('--') && !isValue)
        throw new KahunaError('USAGE', `unexpected argument "${word}" (see --help)`);
      if (word.startsWith('--')) settingOfFlag(name.slice(2), { ownFlags: ['ports'] });
      isValue = true;
      flags.push(word);
      continue;
    }
    isValue = false;
    const value = rest.length > 0 ? rest.join('=') : valueOf(words[++i]);
    if (value === undefined || value === '') throw new KahunaError('USAGE', `${name}: a value is missing`);
    given.set(name, value);
  }
  const own = flags.find((flag) => /^--(?:port|node-id|initial-cluster|cluster-port)\b/.test(flag));
  if (own !== undefined) throw new KahunaError('USAGE', `${own}: each node has its own; use --ports`);
  const ports = readPorts(given.get('--ports') ?? DEFAULT_PORTS);
  const adminPort = given.get('--admin-port') ?? environment['KAHUNA_ADMIN_PORT'];
  const adminPorts = adminPort === undefined ? null : readAdminPorts(adminPort, ports);
  return { ports, adminPorts, directory: given.get('--dir') ?? DEFAULT_DIRECTORY, flags };
}

/** Another flag is not a value: in `--dir --ports 8001`, the value of --dir is missing. */
function valueOf(word: string | undefined): string | undefined {
  return word?.startsWith('--') === true ? undefined : word;
}

function readPorts(text: string): readonly number[] {
  const ports = text.split(',').map((word) => (/^\d{1,5}$/.test(word) ? Number(word) : 0));
  if (ports.some((port) => port < 1 || port > 65_435)) {
    throw new KahunaError('USAGE', `--ports: "${text}" is not a list of ports from 1 to 65435, as in ${DEFAULT_PORTS}`);
  }
  const all = ports.flatMap((port) => [port, port + CLUSTER_PORT_OFFSET]);
  if (new Set(all).size < all.length) {
    throw new KahunaError('USAGE', `--ports: "${text}": each node needs its port and the one 100 above for itself`);
  }
  return ports;
}

/** The nodes get consecutive ports, or all get 0. */
function readAdminPorts(text: string, ports: readonly number[]): readonly number[] {
  const firstMax = PORT_MAX + 1 - ports.length;
  if (!/^\d{1,5}$/.test(text) || Number(text) > firstMax)
    throw new KahunaError('USAGE', `--admin-port: "${text}" is not a port from 0 to ${firstMax}`);
  const first = Number(text);
  return ports.map((_, i) => (first === 0 ? 0 : first + i));
}
