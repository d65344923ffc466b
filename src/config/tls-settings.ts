/** The settings of TLS. As in Redis, files and lists are checked only when something uses TLS (node/tls/credentials.ts). */
import { INT32_MAX } from '../base/bytes.ts';
import { duration, integer, oneOf, text, yesNo } from './kinds.ts';
import { own, ownLive, redisLive } from './specs.ts';

const port = integer({ min: 0, max: 65_535 });
const path = { kind: text({ description: 'path' }), default: '' };
const words = { kind: text(), default: '' };
const demand = oneOf(['no', 'yes', 'optional']);

export const TLS_SETTINGS = {
  'tls-port': redisLive('tls', {
    kind: port,
    default: 0,
    doc: 'Port for TLS clients. 0 disables it. See [TLS](../operations/tls.md).',
  }),
  'tls-cert-file': redisLive('tls', {
    ...path,
    doc: 'PEM file with the certificate of this node, followed by any intermediate certificates.',
  }),
  'tls-key-file': redisLive('tls', { ...path, doc: 'PEM file with the private key for `tls-cert-file`.' }),
  'tls-key-file-pass': redisLive('tls', { ...words, isSecret: true, doc: 'Passphrase of `tls-key-file`.' }),
  'tls-ca-cert-file': redisLive('tls', {
    ...path,
    doc:
      'File with the CA certificates that verify clients and nodes. The trust store of the system is never ' + 'used.',
  }),
  'tls-ca-cert-dir': redisLive('tls', {
    ...path,
    doc: 'Directory with further CA certificates, named as by `openssl rehash`.',
  }),
  'tls-auth-clients': redisLive('tls', {
    kind: demand,
    default: 'yes',
    doc:
      'Whether clients must present a certificate. With `optional`, a client may omit it, but an invalid one is ' +
      'rejected.',
  }),
  'tls-auth-clients-user': ownLive('tls', {
    kind: oneOf(['off', 'CN'], { cn: 'CN' }),
    default: 'off',
    doc: 'With `CN`, a client is logged in as the user named by the common name of its certificate.',
  }),
  'tls-cluster': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc:
      'Whether connections between nodes use mutual TLS. Use the same value on all nodes. A change takes effect ' +
      'after a restart.',
  }),
  'tls-replication': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc: 'Has the same effect as `tls-cluster`, because replication uses the same connections.',
  }),
  'tls-cluster-ca-cert-file': ownLive('tls', {
    ...path,
    doc:
      'File with the only CA certificates that verify other nodes. If empty, nodes are verified with the same ' +
      'CAs as clients.',
  }),
  'tls-client-cert-file': redisLive('tls', {
    ...path,
    doc: 'Certificate that this node presents when it connects to other nodes. If empty, `tls-cert-file` is used.',
  }),
  'tls-client-key-file': redisLive('tls', { ...path, doc: 'Private key for `tls-client-cert-file`.' }),
  'tls-client-key-file-pass': redisLive('tls', {
    ...words,
    isSecret: true,
    doc: 'Passphrase of `tls-client-key-file`.',
  }),
  'tls-reload-interval': ownLive('tls', {
    kind: duration({ min: 0, max: 86_400_000 }),
    default: 60_000,
    doc:
      'Interval at which the node checks its certificate and key files for changes. 0 disables the periodic ' +
      'check; SIGHUP and `CONFIG SET` still reload them.',
  }),
  'tls-protocols': redisLive('tls', {
    ...words,
    doc: 'Accepted TLS versions: `TLSv1.2`, `TLSv1.3`, or both separated by a space. If empty, both are accepted.',
  }),
  'tls-ciphers': redisLive('tls', {
    ...words,
    doc: 'Ciphers for TLS 1.2, in OpenSSL notation. If empty, the defaults of Node.js apply.',
  }),
  'tls-ciphersuites': redisLive('tls', {
    ...words,
    doc: 'Cipher suites for TLS 1.3, in OpenSSL notation. If empty, the defaults of Node.js apply.',
  }),
  'tls-prefer-server-ciphers': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc: 'Whether the cipher order of the server takes precedence over that of the client.',
  }),
  'tls-dh-params-file': redisLive('tls', {
    ...path,
    doc: 'File with the Diffie-Hellman parameters for the DHE ciphers of TLS 1.2.',
  }),
  'tls-session-caching': redisLive('tls', {
    kind: yesNo,
    default: true,
    doc:
      'Whether clients may resume a TLS session with a ticket. Tickets become invalid when certificates or TLS ' +
      'settings change.',
  }),
  'tls-session-cache-timeout': redisLive('tls', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 300,
    doc: 'Lifetime of a session ticket.',
  }),
  'cluster-announce-tls-port': redisLive('tls', {
    kind: port,
    default: 0,
    doc: 'Port of this node in the cluster map that TLS clients receive. With 0, `tls-port` is announced.',
  }),
  'admin-tls': own('tls', {
    kind: yesNo,
    default: false,
    doc: 'Whether `admin-port` serves HTTPS, with the certificate in `tls-cert-file`.',
  }),
  'admin-tls-auth-clients': own('tls', {
    kind: demand,
    default: 'no',
    doc: 'Whether clients of `admin-port` must present a certificate. The values are those of `tls-auth-clients`.',
  }),
} as const;

/** Beside a TLS port, `port 0` means none, as in Redis. Alone it means any free port. */
export function hasPlainPort(values: Readonly<Record<'port' | 'tls-port', number>>): boolean {
  return values.port !== 0 || values['tls-port'] === 0;
}

export function hasTlsBetweenNodes(values: Readonly<Record<'tls-cluster' | 'tls-replication', boolean>>): boolean {
  return values['tls-cluster'] || values['tls-replication'];
}
