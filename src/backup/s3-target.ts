/**
 * Backups in a bucket of an S3-compatible store. Requests go to the given endpoint only: redirects are not followed.
 */
import { createHash } from 'node:crypto';
import { basename } from 'node:path/posix';
import { AwsClient } from 'aws4fetch';
import { XMLParser } from 'fast-xml-parser';
import { GRACE_MS, retry, type RetryContext, Unavailable } from '../base/retry.ts';
import { sha256 } from './manifest.ts';
import { FileTooLong, type BackupTarget } from './target.ts';

const REQUEST_MS_MAX = 300_000;
/** A store that has never answered probably has another address, so it is given less time, in ms. */
const FIRST_GRACE_MS = 6_000;
const XML_BYTES_MAX = 16 * 1024 * 1024;

export interface S3Options {
  readonly endpoint: URL;
  readonly region: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly bytesMax?: number;
}

interface S3Answer {
  readonly status: number;
  /** Truncated shortly after the request's limit. */
  readonly body: Buffer;
}

interface S3Document {
  readonly ListBucketResult?: {
    readonly IsTruncated?: string;
    readonly NextContinuationToken?: string;
    readonly Contents?: readonly { readonly Key: string }[];
    readonly CommonPrefixes?: readonly { readonly Prefix: string }[];
  };
}

export class S3Target implements BackupTarget {
  readonly name: string;
  readonly #options: S3Options;
  readonly #context: RetryContext;
  readonly #client: AwsClient;
  readonly #parser = new XMLParser({
    parseTagValue: false,
    isArray: (name) => name === 'Contents' || name === 'CommonPrefixes',
  });
  #hasAnswered = false;

  constructor(options: S3Options, context: RetryContext) {
    this.name = `s3://${options.bucket}/${options.prefix}`;
    this.#options = options;
    this.#context = context;
    this.#client = new AwsClient({ ...options, service: 's3' });
  }

  folders(): Promise<readonly string[]> {
    return this.#list(this.#options.prefix);
  }

  files(folder: string): Promise<readonly string[]> {
    return this.#list(this.#key(folder, ''));
  }

  async read(folder: string, file: string, bytesMax: number): Promise<Buffer | null> {
    const request = { method: 'GET', key: this.#key(folder, file), bytesMax } as const;
    const answer = await this.#send(request);
    if (answer.status === 404 && this.#codeOf(answer) !== 'NoSuchBucket') return null;
    if (this.#accepted(request, answer).length > bytesMax) throw new FileTooLong(folder, file, bytesMax);
    return answer.body;
  }

  async write(folder: string, file: string, body: Buffer): Promise<void> {
    await this.#call({ method: 'PUT', key: this.#key(folder, file), body });
  }

  async remove(folder: string, file: string): Promise<void> {
    await this.#call({ method: 'DELETE', key: this.#key(folder, file) });
  }

  #key(folder: string, file: string): string {
    return `${this.#options.prefix}${folder}/${file}`;
  }

  /** The names directly below a prefix (ListObjectsV2). */
  async #list(prefix: string): Promise<readonly string[]> {
    const names: string[] = [];
    const query: Record<string, string> = { 'list-type': '2', delimiter: '/', prefix };
    for (;;) {
      const list = this.#parse(await this.#call({ method: 'GET', key: '', query })).ListBucketResult;
      if (list === undefined) throw new Error(`${this.name}: the endpoint does not answer with a list of objects`);
      for (const { Key } of list.Contents ?? []) names.push(basename(Key));
      for (const { Prefix } of list.CommonPrefixes ?? []) names.push(basename(Prefix));
      if (list.IsTruncated !== 'true') return names;
      const token = list.NextContinuationToken;
      if (token === undefined || token === query['continuation-token'])
        throw new Error(`${this.name}: the store does not continue its list of objects`);
      query['continuation-token'] = token;
    }
  }

  async #call(request: S3Request): Promise<Buffer> {
    return this.#accepted(request, await this.#send(request));
  }

  #accepted(request: S3Request, answer: S3Answer): Buffer {
    if (answer.status < 300) return answer.body;
    throw new Error(this.#describe(request, answer));
  }

  #describe({ method, key }: S3Request, answer: S3Answer): string {
    return `${method} s3://${this.#options.bucket}/${key} failed: ${answer.status} ${this.#codeOf(answer)}`.trim();
  }

  /** Only the code is shown: the rest of an error may repeat the session token. */
  #codeOf({ body }: S3Answer): string {
    return /<Code>(\w{1,64})<\/Code>/.exec(body.toString())?.[1] ?? '';
  }

  #parse(body: Buffer): S3Document {
    return this.#parser.parse(body) as S3Document;
  }

  /** Every request may be repeated, because no file changes. */
  #send(request: S3Request): Promise<S3Answer> {
    const attempt = async (): Promise<S3Answer> => {
      const answer = await this.#fetch(request);
      this.#hasAnswered = true;
      const { status } = answer;
      // S3 answers an upload that has stalled with status 400.
      const isTimeout = status === 400 && this.#codeOf(answer) === 'RequestTimeout';
      if (status >= 500 || status === 429 || isTimeout) throw new Unavailable(this.#describe(request, answer));
      return answer;
    };
    return retry(this.#context, attempt, () => (this.#hasAnswered ? GRACE_MS : FIRST_GRACE_MS));
  }

  async #fetch(request: S3Request): Promise<S3Answer> {
    const signed = await this.#sign(request);
    const { timers, signal } = this.#context;
    // AbortSignal.any would leave a reference for each request in the signal of an archiver, which runs for months.
    const end = new AbortController();
    const abort = (): void => end.abort(new Error('the request timed out'));
    const timer = timers.after(REQUEST_MS_MAX, abort);
    signal?.addEventListener('abort', abort);
    try {
      signal?.throwIfAborted();
      const response = await fetch(signed, { redirect: 'manual', signal: end.signal });
      return { status: response.status, body: await bodyOf(response, Math.max(request.bytesMax ?? 0, XML_BYTES_MAX)) };
    } catch (cause) {
      signal?.throwIfAborted();
      const reason = cause instanceof Error && cause.cause instanceof Error ? cause.cause.message : String(cause);
      throw new Unavailable(`no answer from ${this.#options.endpoint.origin}: ${reason}`, { cause });
    } finally {
      timer.cancel();
      signal?.removeEventListener('abort', abort);
    }
  }

  #sign({ method, key, query = {}, body }: S3Request): Promise<Request> {
    const { endpoint, bucket } = this.#options;
    const path = `${bucket}/${key}`.split('/').map(encodeURIComponent).join('/');
    const url = new URL(`${endpoint.origin}${endpoint.pathname.replace(/\/$/, '')}/${path}`);
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join('&');
    // With the hash in the signature, the store refuses a body that was damaged on its way.
    const headers: Record<string, string> = { 'x-amz-content-sha256': sha256(body ?? '') };
    // A bucket with Object Lock also requires a checksum header on every upload. Content-MD5 is the one that all stores
    // know; some refuse the newer x-amz-checksum-* headers.
    if (body !== undefined) headers['content-md5'] = createHash('md5').update(body).digest('base64');
    return this.#client.sign(url.href, { method, headers, body: body ?? null });
  }
}

async function bodyOf(response: Response, bytesMax: number): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  const body: AsyncIterable<Uint8Array> | null = response.body;
  let size = 0;
  for await (const piece of body ?? []) {
    pieces.push(piece);
    size += piece.length;
    if (size > bytesMax) break;
  }
  return Buffer.concat(pieces);
}
