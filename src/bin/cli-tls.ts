/** Turns the TLS flags of kahuna-cli into options of a socket. */
import { messageOf } from '../base/errors.ts';
import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { type ConnectionOptions, createSecureContext } from 'node:tls';

const FILE_BYTES_MAX = 4 << 20;

/** Named as on the command line. */
export interface TlsFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly sni?: string;
  readonly insecure?: true;
}

/** Reads the files anew, so that a long session uses renewed ones. Throws an Error that names the flag at fault. */
export function readTlsOptions({ cacert, cert, key, sni, insecure }: TlsFlags, host: string): ConnectionOptions {
  const options: ConnectionOptions = { rejectUnauthorized: insecure !== true };
  if (sni !== undefined && isIP(sni) !== 0) throw new Error('--sni needs a name, not an address');
  if (isIP(sni ?? host) === 0) options.servername = sni ?? host;
  if (cacert !== undefined) {
    const ca = blaming('--cacert', () => readPem(cacert));
    // Node.js takes a file without certificates, and then distrusts every server.
    blaming('--cacert has no certificate', () => new X509Certificate(ca));
    options.ca = ca;
  }
  if (cert !== undefined && key !== undefined) {
    options.cert = blaming('--cert', () => readPem(cert));
    options.key = blaming('--key', () => readPem(key));
    blaming('--cert and --key are no usable pair', () => createSecureContext(options));
  }
  return options;
}

function readPem(path: string): Buffer {
  const file = statSync(path);
  if (!file.isFile() || file.size > FILE_BYTES_MAX) throw new Error(`${path} is no regular file of at most 4 MB`);
  return readFileSync(path);
}

function blaming<T>(subject: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new Error(`${subject}: ${messageOf(error)}`, { cause: error });
  }
}
