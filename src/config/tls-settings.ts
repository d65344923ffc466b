/** The settings of TLS. As in Redis, files and lists are checked only when something uses TLS (node/tls/credentials.ts). */
import { duration, integer, oneOf, text, yesNo } from './kinds.ts';
import { own, ownLive, redisLive } from './rows.ts';

const port = integer({ min: 0, max: 65_535 });
const path = { kind: text({ description: 'path' }), default: '' };
const words = { kind: text(), default: '' };
const demand = oneOf(['no', 'yes', 'optional']);

export const TLS_SETTINGS = {
  'tls-port': redisLive('tls', {
    kind: port,
    default: 0,
    doc: 'Port for clients that speak TLS ([security.md](security.md)); 0 = none.',
  }),
  'tls-cert-file': redisLive('tls', {
    ...path,
    doc: 'Certificate of this node, followed by intermediate ones, as PEM.',
  }),
  'tls-key-file': redisLive('tls', { ...path, doc: 'Its private key, as PEM.' }),
  'tls-key-file-pass': redisLive('tls', { ...words, isSecret: true, doc: 'Passphrase of that key.' }),
  'tls-ca-cert-file': redisLive('tls', {
    ...path,
    doc: 'Authorities that sign the certificates of clients and nodes. Those of the system are never trusted.',
  }),
  'tls-ca-cert-dir': redisLive('tls', {
    ...path,
    doc: 'Directory of more authorities, with the names that `openssl rehash` gives them.',
  }),
  'tls-auth-clients': redisLive('tls', {
    kind: demand,
    default: 'yes',
    doc: 'Whether clients need a certificate; optional = only a wrong one is refused.',
  }),
  'tls-auth-clients-user': ownLive('tls', {
    kind: oneOf(['off', 'CN'], { cn: 'CN' }),
    default: 'off',
    doc: 'CN = a client is logged in as the user that the common name of its certificate names.',
  }),
  'tls-cluster': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc: 'Nodes speak TLS to each other, with certificates on both sides; the same on all nodes. A change needs a restart.',
  }),
  'tls-replication': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc: 'Has the effect of tls-cluster, because replication uses the same connections.',
  }),
  'tls-cluster-ca-cert-file': ownLive('tls', {
    ...path,
    doc: 'The only authorities that sign the certificates of nodes; empty = the same as for clients.',
  }),
  'tls-client-cert-file': redisLive('tls', {
    ...path,
    doc: 'Certificate with which this node connects to others; empty = tls-cert-file.',
  }),
  'tls-client-key-file': redisLive('tls', { ...path, doc: 'Its private key.' }),
  'tls-client-key-file-pass': redisLive('tls', { ...words, isSecret: true, doc: 'Passphrase of that key.' }),
  'tls-reload-interval': ownLive('tls', {
    kind: duration({ min: 0, max: 86_400_000 }),
    default: 60_000,
    doc: 'Time between two checks for changed certificates and keys; 0 = only CONFIG SET reads them again.',
  }),
  'tls-protocols': redisLive('tls', {
    ...words,
    doc: 'TLSv1.2, TLSv1.3, or both with a blank between them; empty = both.',
  }),
  'tls-ciphers': redisLive('tls', {
    ...words,
    doc: 'Ciphers of TLS 1.2, in OpenSSL’s notation; empty = those of Node.js.',
  }),
  'tls-ciphersuites': redisLive('tls', { ...words, doc: 'The same for TLS 1.3.' }),
  'tls-prefer-server-ciphers': redisLive('tls', {
    kind: yesNo,
    default: false,
    doc: 'The server’s order of ciphers decides, not the client’s.',
  }),
  'tls-dh-params-file': redisLive('tls', { ...path, doc: 'Parameters for the DHE ciphers of TLS 1.2.' }),
  'tls-session-caching': redisLive('tls', {
    kind: yesNo,
    default: true,
    doc: 'Clients may resume a session with a ticket, until certificates or TLS settings change.',
  }),
  'tls-session-cache-timeout': redisLive('tls', {
    kind: integer({ min: 0, max: 2 ** 31 - 1 }, 's'),
    default: 300,
    doc: 'How long a ticket is valid.',
  }),
  'cluster-announce-tls-port': redisLive('tls', {
    kind: port,
    default: 0,
    doc: 'Port of this node in CLUSTER SLOTS and its like, for clients that speak TLS; 0 = tls-port.',
  }),
  'admin-tls': own('tls', { kind: yesNo, default: false, doc: 'The admin port speaks HTTPS, with tls-cert-file.' }),
  'admin-tls-auth-clients': own('tls', { kind: demand, default: 'no', doc: 'As tls-auth-clients, for admin-port.' }),
} as const;

/** Beside a TLS port, `port 0` means none, as in Redis. Alone it means any free port. */
export function hasPlainPort(values: Readonly<Record<'port' | 'tls-port', number>>): boolean {
  return values.port !== 0 || values['tls-port'] === 0;
}

export function hasTlsBetweenNodes(values: Readonly<Record<'tls-cluster' | 'tls-replication', boolean>>): boolean {
  return values['tls-cluster'] || values['tls-replication'];
}
