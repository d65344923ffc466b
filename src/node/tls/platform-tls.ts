/** The certificates in force, and the networks that use them. A reload affects new connections only. */
import { X509Certificate } from 'node:crypto';
import type { SecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { mustExist } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Network } from '../../base/platform.ts';
import type { SettingValues } from '../../config/settings.ts';
import { encodeReply } from '../../resp/encode.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { Tls, TlsPeers } from '../../server/tls.ts';
import { blaming, type Credentials, readCredentials, tlsModule } from './credentials.ts';
import { connectTls, type OnFailure, TlsAcceptor } from './handshakes.ts';

const CERTIFICATE_REFUSED = new ErrorReply('DENIED the client certificate is missing, expired or not trusted');

/** Anybody can fail a handshake, so only one failure in this time is a warning. */
const WARNING_GAP_MS = 10_000;

export class PlatformTls implements Tls {
  readonly #log: Logger;
  #credentials: Credentials | null = null;
  #connecting: SecureContext | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  load(values: SettingValues): void {
    this.#adopt(readCredentials(values));
    clearInterval(this.#timer);
    const intervalMs = values['tls-reload-interval'];
    if (this.#credentials === null || intervalMs === 0) return;
    this.#timer = setInterval(() => this.reload(values), intervalMs).unref();
  }

  check(values: SettingValues): void {
    readCredentials(values);
  }

  network(peers: TlsPeers): Network {
    const onFailure = this.#failureLog(peers);
    const refusal = peers === 'clients' ? encodeReply(CERTIFICATE_REFUSED, 2) : new Uint8Array(0);
    return {
      listen: (options, onConnection) =>
        new TlsAcceptor(options, {
          tlsOptions: () => this.#credentials?.accepting[peers],
          onConnection,
          onFailure,
          refusal,
        }).listen(),
      connect: (options) =>
        connectTls(options, mustExist(this.#connecting, 'certificates are loaded first'), onFailure),
    };
  }

  /** Reads the files again. If they cannot be used, logs the reason and keeps the earlier ones. */
  reload(values: SettingValues): void {
    try {
      this.#adopt(readCredentials(values));
    } catch (error) {
      if (!(error instanceof KahunaError)) throw error;
      this.#log.warn('the TLS files cannot be used; the earlier ones stay in force', { reason: error.message });
    }
  }

  #adopt(credentials: Credentials | null): void {
    if (isDeepStrictEqual(credentials, this.#credentials)) return;
    if (credentials !== null) {
      const { createSecureContext } = tlsModule();
      // Options that are valid individually may not fit together: a list of ciphers can demand a longer key.
      blaming('tls-cert-file', () => createSecureContext(credentials.accepting.clients));
      this.#connecting = blaming('tls-client-cert-file', () => createSecureContext(credentials.connecting));
      const { subject, serialNumber, validTo } = new X509Certificate(credentials.certificate);
      this.#log.info('TLS certificates are loaded', { subject, serialNumber, validTo });
    }
    this.#credentials = credentials;
  }

  #failureLog(peers: TlsPeers): OnFailure {
    let warnAtMs = 0;
    return (address, reason) => {
      const isDue = performance.now() >= warnAtMs;
      if (isDue) warnAtMs = performance.now() + WARNING_GAP_MS;
      this.#log[isDue ? 'warn' : 'debug']('a TLS handshake failed', { peers, address, reason });
    };
  }
}
