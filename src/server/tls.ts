/** TLS as the server uses it; node/tls/ implements it. */
import { KahunaError } from '../base/errors.ts';
import type { Network } from '../base/platform.ts';
import type { SettingValues } from '../config/settings.ts';

/** Each kind of peer has its own rules for certificates. */
export type TlsPeers = 'clients' | 'admin' | 'nodes';

export interface Tls {
  /** Hands over connections after their handshake, which uses the certificates that were loaded last. */
  network(peers: TlsPeers): Network;
  /** Reads certificates and keys, if these settings need any. Throws KahunaError 'TLS', with nothing changed. */
  load(values: SettingValues): void;
  /** As `load`, but puts nothing in force. */
  check(values: SettingValues): void;
}

/** For simulated networks. */
export const noTls: Tls = {
  network: () => {
    throw new KahunaError('TLS', 'this platform has no TLS');
  },
  load: () => undefined,
  check: () => undefined,
};
