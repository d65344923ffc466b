/** Stands in for cert-manager: writes the files of a TLS secret, with a new authority. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Credentials {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
}

export function issueCertificate(folder: string, dnsNames: readonly string[]): Credentials {
  const create = (words: string): void => {
    const common = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2';
    execFileSync('openssl', `${common} ${words}`.split(' '), { cwd: folder, stdio: 'pipe' });
  };
  create('-subj /CN=authority -keyout ca.key -out ca.crt');
  const names = dnsNames.map((name) => `DNS:${name}`).join(',');
  const extensions = `-addext basicConstraints=CA:FALSE -addext subjectAltName=${names}`;
  create(`-subj /CN=node -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key ${extensions}`);
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  return { ca: read('ca.crt'), cert: read('tls.crt'), key: read('tls.key') };
}
