/** The lines that report a started server: how to connect, and how to open the console. */
import { resolve } from 'node:path';
import { withPort } from '../../base/host-port.ts';
import { listenAddresses } from '../../config/network-settings.ts';
import type { SettingValues } from '../../config/settings.ts';
import { hasPlainPort } from '../../config/tls-settings.ts';

const LOCAL_ADDRESSES: ReadonlySet<string> = new Set(['0.0.0.0', '127.0.0.1', '::', '::1', 'localhost']);
const WILDCARDS: ReadonlyMap<string, string> = new Map([
  ['0.0.0.0', '127.0.0.1'],
  ['::', '::1'],
]);
const SUGGESTED_ADMIN_PORT = 9100;

/** Testcontainers and similar tools wait for these words in the log. */
export const READY_AS_IN_REDIS = 'Ready to accept connections';

/** `port` is the actual port. */
export function readyLine(values: SettingValues, port: number): string {
  const hosts = listenAddresses(values.bind).map(({ host }) => host);
  const host = hosts.some((address) => LOCAL_ADDRESSES.has(address)) ? '' : ` -h ${hosts[0] ?? ''}`;
  const password = values.requirepass === '' ? '' : ' --askpass';
  const certificate = values['tls-auth-clients'] === 'yes' ? ' --cert FILE --key FILE' : '';
  const tls = hasPlainPort(values) ? '' : ` --tls --cacert FILE${certificate}`;
  return `Kahuna is ready. Connect with: redis-cli${host} -p ${port}${tls}${password}   Data: ${resolve(values.dir)}`;
}

/**
 * The console is off by default, because its port would collide with that of a second node, and serves metrics without
 * a password. It also needs a password of its own, so the line names each step that is missing. `command` starts the
 * server and takes further flags.
 */
export function consoleLine(values: SettingValues, command: string, hasLogin: boolean): string {
  const url = consoleUrlOf(values);
  if (values['admin-port'] === 0) {
    const flags = `--admin-port ${SUGGESTED_ADMIN_PORT}${hasLogin ? '' : ' --requirepass PASSWORD'}`;
    return `The web console is off. To open it at ${url}, start with: ${command} ${flags}`;
  }
  if (hasLogin) return `Open the web console at ${url} and log in with a user's name and password.`;
  return `Open the web console at ${url} after you have created a login: ACL SETUSER admin on >PASSWORD ~* +@all`;
}

/** While the console is off, this is the address that it would have on the suggested port. */
export function consoleUrlOf(values: SettingValues): string {
  const port = values['admin-port'] || SUGGESTED_ADMIN_PORT;
  const [bound = ''] = listenAddresses(values['admin-bind']).map(({ host }) => host);
  const host = WILDCARDS.get(bound) ?? bound;
  return `${values['admin-tls'] ? 'https' : 'http'}://${withPort(host, port)}/`;
}
