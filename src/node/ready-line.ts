/** The line on the terminal that reports a started server: how to connect, and the location of the data. */
import { resolve } from 'node:path';
import { listenAddresses, type SettingValues } from '../config/settings.ts';
import { hasPlainPort } from '../config/tls-settings.ts';

const LOCAL_ADDRESSES: ReadonlySet<string> = new Set(['0.0.0.0', '127.0.0.1', '::', '::1', 'localhost']);

/** `port` is the actual port. */
export function readyLine(values: SettingValues, port: number): string {
  const hosts = listenAddresses(values.bind).map(({ host }) => host);
  const host = hosts.some((address) => LOCAL_ADDRESSES.has(address)) ? '' : ` -h ${hosts[0] ?? ''}`;
  const password = values.requirepass === '' ? '' : ' --askpass';
  const certificate = values['tls-auth-clients'] === 'yes' ? ' --cert FILE --key FILE' : '';
  const tls = hasPlainPort(values) ? '' : ` --tls --cacert FILE${certificate}`;
  return `Kahuna is ready. Connect with: redis-cli${host} -p ${port}${tls}${password}   Data: ${resolve(values.dir)}`;
}
