/** Turns the TLS settings and their files into options of node:tls. Each error names the setting to correct. */
import { constants, createPrivateKey, X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as NodeTls from 'node:tls';
import { KahunaError, messageOf } from '../../base/errors.ts';
import type { SettingName, SettingValues } from '../../config/settings.ts';
import { hasTlsBetweenNodes } from '../../config/tls-settings.ts';
import type { TlsPeers } from '../../server/tls.ts';

const FILE_BYTES_MAX = 1024 * 1024;
const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** The names under which OpenSSL looks for authorities in a directory. */
const HASHED_NAME = /^[0-9a-f]{8}\.\d+$/;

type ContextOptions = NodeTls.SecureContextOptions;

/** Plain values, so that two readings can be compared. */
export interface Credentials {
  readonly accepting: Readonly<Record<TlsPeers, NodeTls.TlsOptions>>;
  readonly connecting: ContextOptions;
  /** This node's certificate, as PEM. */
  readonly certificate: string;
}

/** Loaded at its first use: a node without TLS starts without it. */
export function tlsModule(): typeof NodeTls {
  return createRequire(import.meta.url)('node:tls') as typeof NodeTls;
}

/** Null if nothing uses TLS. Throws KahunaError 'TLS'. */
export function readCredentials(values: SettingValues): Credentials | null {
  const isForClients = values['tls-port'] !== 0;
  const isForNodes = hasTlsBetweenNodes(values);
  if (!isForClients && !isForNodes && !values['admin-tls']) return null;
  const identity = readIdentity(values, 'tls');
  const hasSecond = values['tls-client-cert-file'] !== '' || values['tls-client-key-file'] !== '';
  const ca = [...readAuthorities(values, 'tls-ca-cert-file'), ...readDirectory(values['tls-ca-cert-dir'])];
  const nodesCa = values['tls-cluster-ca-cert-file'] === '' ? ca : readAuthorities(values, 'tls-cluster-ca-cert-file');
  const shared = protocolOptions(values);
  const accepting = (
    isUsed: boolean,
    demand: SettingValues['tls-auth-clients'],
    trusted: string[],
  ): NodeTls.TlsOptions => {
    if (isUsed && demand !== 'no' && trusted.length === 0) {
      throw new KahunaError(
        'TLS',
        'tls-ca-cert-file: must be set to check the certificates of clients (tls-auth-clients) or nodes (tls-cluster)',
      );
    }
    return { ...shared, ...identity, ca: trusted, requestCert: demand !== 'no', rejectUnauthorized: demand === 'yes' };
  };
  return {
    accepting: {
      clients: accepting(isForClients, values['tls-auth-clients'], ca),
      admin: accepting(values['admin-tls'], values['admin-tls-auth-clients'], ca),
      nodes: accepting(isForNodes, 'yes', nodesCa),
    },
    connecting: { ...shared, ...(hasSecond ? readIdentity(values, 'tls-client') : identity), ca: nodesCa },
    certificate: identity.cert,
  };
}

function readIdentity(values: SettingValues, prefix: 'tls' | 'tls-client'): ContextOptions & { readonly cert: string } {
  const certName = `${prefix}-cert-file` as const;
  const keyName = `${prefix}-key-file` as const;
  const passphrase = values[`${keyName}-pass`];
  const cert = blaming(certName, () => readCertificates(values[certName]).join('\n'));
  const key = blaming(keyName, () => readText(values[keyName]));
  const leaf = new X509Certificate(cert);
  blaming(keyName, () => {
    if (!leaf.checkPrivateKey(createPrivateKey({ key, passphrase }))) throw new Error(`is not the key of ${certName}`);
  });
  if (Date.parse(leaf.validTo) < Date.now()) throw new KahunaError('TLS', `${certName}: expired on ${leaf.validTo}`);
  return checked(certName, { cert, key, passphrase });
}

function readAuthorities(values: SettingValues, name: 'tls-ca-cert-file' | 'tls-cluster-ca-cert-file'): string[] {
  return values[name] === '' ? [] : blaming(name, () => readCertificates(values[name]));
}

function readDirectory(directory: string): string[] {
  if (directory === '') return [];
  return blaming('tls-ca-cert-dir', () => {
    const names = readdirSync(directory).filter((name) => HASHED_NAME.test(name));
    if (names.length === 0) throw new Error(`${directory} has no certificates under their hashes; run openssl rehash`);
    return names.sort().flatMap((name) => readCertificates(join(directory, name)));
  });
}

/** Parses each, because node:tls silently skips an authority that it cannot read. */
function readCertificates(path: string): string[] {
  const text = readText(path);
  const found = text.match(PEM_CERTIFICATE);
  if (found === null) throw new Error(`${path} has no certificate in PEM form`);
  if (found.length !== text.match(/BEGIN CERTIFICATE-/g)?.length) throw new Error(`${path} is incomplete`);
  return found.map((pem) => new X509Certificate(pem).toString());
}

function readText(path: string): string {
  if (path === '') throw new Error('must be set to use TLS');
  // Reading a pipe or a device might never end.
  const stats = statSync(path);
  if (!stats.isFile() || stats.size > FILE_BYTES_MAX) throw new Error(`${path} is not a file of at most 1 MB`);
  return readFileSync(path, 'utf8');
}

function protocolOptions(values: SettingValues): ContextOptions {
  const versions = (values['tls-protocols'].trim() || 'TLSv1.2 TLSv1.3').toLowerCase().split(/ +/);
  if (versions.some((version) => version !== 'tlsv1.2' && version !== 'tlsv1.3')) {
    throw new KahunaError('TLS', 'tls-protocols: only TLSv1.2 and TLSv1.3 are supported');
  }
  const dhPath = values['tls-dh-params-file'];
  return {
    minVersion: versions.includes('tlsv1.2') ? 'TLSv1.2' : 'TLSv1.3',
    maxVersion: versions.includes('tlsv1.3') ? 'TLSv1.3' : 'TLSv1.2',
    ciphers: `${cipherList(values, 'tls-ciphersuites')}:${cipherList(values, 'tls-ciphers')}`,
    honorCipherOrder: values['tls-prefer-server-ciphers'],
    sessionTimeout: values['tls-session-cache-timeout'],
    // A renegotiation could exchange the certificate after it has named a user.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | (values['tls-session-caching'] ? 0 : constants.SSL_OP_NO_TICKET),
    ...(dhPath === ''
      ? {}
      : checked('tls-dh-params-file', { dhparam: blaming('tls-dh-params-file', () => readText(dhPath)) })),
  };
}

/** Node.js has one list for both versions, and would turn off a version that has no cipher in it. */
function cipherList(values: SettingValues, name: 'tls-ciphers' | 'tls-ciphersuites'): string {
  if (values[name] !== '') return checked(name, { ciphers: values[name] }).ciphers;
  const all = constants.defaultCipherList.split(':');
  return all.filter((cipher) => cipher.startsWith('TLS_') === (name === 'tls-ciphersuites')).join(':');
}

/** The options, if OpenSSL accepts them. */
function checked<Options extends ContextOptions>(name: SettingName, options: Options): Options {
  blaming(name, () => tlsModule().createSecureContext(options));
  return options;
}

/** Runs `read`, and reports its error as one of this setting. */
export function blaming<T>(name: SettingName, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new KahunaError('TLS', `${name}: ${messageOf(error)}`, error);
  }
}
