/** The address that a node announces for CLUSTER SLOTS and similar commands. */
import type { ClientAddress } from '../cluster/members/peers.ts';
import type { SettingName, SettingValues } from '../config/settings.ts';
import { hasPlainPort } from '../config/tls-settings.ts';

/** The address changes with these. */
export const ADDRESS_SETTINGS: readonly SettingName[] = [
  'port',
  'tls-port',
  'cluster-announce-ip',
  'cluster-announce-port',
  'cluster-announce-tls-port',
  'cluster-announce-hostname',
];

/** `boundPort` is the one that the system has chosen for `port 0`. */
export function clientAddressOf(values: SettingValues, boundPort: number): ClientAddress {
  const forCluster = typeof values['cluster-clients'] === 'number' ? values['cluster-clients'] : 0;
  const hasTls = values['tls-port'] !== 0;
  const plainPort = hasTls ? values.port : forCluster || boundPort;
  return {
    host: values['cluster-announce-ip'],
    port: hasPlainPort(values) ? values['cluster-announce-port'] || plainPort : 0,
    tlsPort: hasTls ? values['cluster-announce-tls-port'] || forCluster || values['tls-port'] : 0,
    hostname: values['cluster-announce-hostname'],
  };
}
