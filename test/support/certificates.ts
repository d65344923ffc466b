/** Makes X.509 certificates (RFC 5280) with node:crypto alone, so that the repository holds no private key. */
import { generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Certificate {
  readonly name: string;
  readonly cert: string;
  readonly key: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const DAY_MS = 86_400_000;

function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...size]), body]);
}

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex');
const sequence = (...parts: Buffer[]): Buffer => der(0x30, ...parts);
const objectId = (digits: string): Buffer => der(6, hex(digits));
const commonName = (name: string): Buffer =>
  sequence(der(0x31, sequence(objectId('550403'), der(12, Buffer.from(name)))));

function inDays(days: number): Buffer {
  const digits = new Date(Date.now() + days * DAY_MS).toISOString().replace(/\D/g, '');
  return der(0x17, Buffer.from(`${digits.slice(2, 14)}Z`));
}

const VERSION_3 = der(0xa0, der(2, hex('02')));
const ECDSA_SHA256 = sequence(objectId('2a8648ce3d040302'));
const IS_AUTHORITY = sequence(objectId('551d13'), der(4, sequence(der(1, hex('ff')))));
const FOR_LOOPBACK = sequence(objectId('551d11'), der(4, sequence(der(0x87, hex('7f000001')))));

/** Writes a certificate for 127.0.0.1 and its key into the folder. Without `by` it is an authority. */
export function makeCertificate(
  folder: string,
  { name, by, days = 2 }: { name: string; by?: Certificate; days?: number },
): Certificate {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const serial = randomBytes(8);
  const body = sequence(
    VERSION_3,
    der(2, hex('01'), serial),
    ECDSA_SHA256,
    commonName(by?.name ?? name),
    sequence(inDays(-2), inDays(days)),
    commonName(name),
    publicKey,
    der(0xa3, sequence(by === undefined ? IS_AUTHORITY : FOR_LOOPBACK)),
  );
  const signed = sequence(body, ECDSA_SHA256, der(3, hex('00'), sign('sha256', body, by?.key ?? key)));
  const cert = `-----BEGIN CERTIFICATE-----\n${signed.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;
  const path = join(folder, serial.toString('hex'));
  writeFileSync(`${path}.crt`, cert);
  writeFileSync(`${path}.key`, key, { mode: 0o600 });
  return { name, cert, key, certFile: `${path}.crt`, keyFile: `${path}.key` };
}
