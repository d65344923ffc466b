/**
 * One bucket of an S3 store. It checks signatures (version 4) with code of its own, requires the checksum of an upload as
 * a bucket with Object Lock does, and lists two names at a time.
 */
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export const CREDENTIALS = {
  AWS_ACCESS_KEY_ID: 'test-id',
  AWS_SECRET_ACCESS_KEY: 'test-secret',
  AWS_SESSION_TOKEN: 'test-token',
};

const hash = (content: string | Buffer) => createHash('sha256').update(content).digest('hex');
const md5 = (content: Buffer) => createHash('md5').update(content).digest('base64');
const encoded = (text: string) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
const xml = (text: string) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
const refusal = (status: number, code: string) => [status, `<Error><Code>${code}</Code></Error>`] as const;

function isSigned({ method, headers }: IncomingMessage, url: URL, body: Buffer): boolean {
  const [, scope = '', names = '', signature] =
    /Credential=test-id\/(\S+), SignedHeaders=(\S+), Signature=(\w+)/.exec(headers.authorization ?? '') ?? [];
  const canonical = [
    method,
    decodeURIComponent(url.pathname).split('/').map(encoded).join('/'),
    [...url.searchParams]
      .map((pair) => pair.map(encoded).join('='))
      .sort()
      .join('&'),
    ...names.split(';').map((name) => `${name}:${headers[name]}`),
    '',
    names,
    hash(body),
  ].join('\n');
  let key = Buffer.from(`AWS4${CREDENTIALS.AWS_SECRET_ACCESS_KEY}`);
  for (const step of [
    ...scope.split('/'),
    ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, hash(canonical)].join('\n'),
  ])
    key = createHmac('sha256', key).update(step).digest();
  return key.toString('hex') === signature && headers['x-amz-security-token'] === CREDENTIALS.AWS_SESSION_TOKEN;
}

function listing(keys: readonly string[], query: URLSearchParams): string {
  const prefix = query.get('prefix') ?? '';
  const below = keys
    .filter((key) => key.startsWith(prefix))
    .map((key) => key.slice(prefix.length).replace(/\/.*/, '/'));
  const names = [...new Set(below)].sort().filter((name) => name > (query.get('continuation-token') ?? ''));
  const items = names
    .slice(0, 2)
    .map((name) =>
      name.endsWith('/')
        ? `<CommonPrefixes><Prefix>${xml(prefix + name)}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${xml(prefix + name)}</Key></Contents>`,
    );
  if (names.length > 2) items.push(`<NextContinuationToken>${names[1]}</NextContinuationToken>`);
  return `<?xml version="1.0"?><ListBucketResult><IsTruncated>${names.length > 2}</IsTruncated>${items.join('')}</ListBucketResult>`;
}

export async function startS3() {
  const objects = new Map<string, Buffer>();
  /** Statuses of the next requests; 0 breaks the connection, 1 leaves it silent, and 400 is a stalled upload. */
  const faults: number[] = [];
  const answer = (request: IncomingMessage, body: Buffer): readonly [number, string | Buffer] => {
    const url = new URL(request.url!, endpoint);
    const fault = faults.shift();
    if (fault !== undefined) return refusal(fault, fault === 400 ? 'RequestTimeout' : 'Fault');
    if (!isSigned(request, url, body)) return refusal(403, 'SignatureDoesNotMatch');
    if (!url.pathname.startsWith('/bucket/')) return refusal(404, 'NoSuchBucket');
    const key = decodeURIComponent(url.pathname.slice('/bucket/'.length));
    if (key === '') return [200, listing([...objects.keys()], url.searchParams)];
    if (request.method === 'GET') return objects.has(key) ? [200, objects.get(key)!] : refusal(404, 'NoSuchKey');
    if (request.method === 'DELETE') objects.delete(key);
    else if (request.headers['content-length'] === undefined) return refusal(411, 'MissingContentLength');
    else if (request.headers['content-md5'] === undefined) return refusal(400, 'InvalidRequest');
    else if (request.headers['content-md5'] !== md5(body)) return refusal(400, 'BadDigest');
    else objects.set(key, body);
    return [request.method === 'PUT' ? 200 : 204, ''];
  };
  const server = createServer(async (request, response) => {
    const [status, body] = answer(request, await buffer(request));
    if (status === 0) response.destroy();
    else if (status !== 1) response.writeHead(status, { location: request.url }).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { endpoint, objects, faults, close: () => server.close().closeAllConnections() };
}
