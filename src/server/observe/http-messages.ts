/** Requests and answers of the admin port, and their bytes. */

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  /** By name in lower case. The values of a repeated header are joined by commas. */
  readonly headers: ReadonlyMap<string, string>;
}

export interface Answer {
  readonly status: keyof typeof REASONS;
  readonly type: string;
  readonly body: string;
  /** Written as they are, so never a client's text. */
  readonly headers?: Readonly<Record<string, string>>;
}

const REASONS = {
  200: 'OK',
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  405: 'Method Not Allowed',
  408: 'Request Timeout',
  431: 'Request Header Fields Too Large',
  500: 'Internal Server Error',
  503: 'Service Unavailable',
} as const;

export function plain(status: Answer['status'], body: string): Answer {
  return { status, type: 'text/plain; charset=utf-8', body: `${body}\n` };
}

/** `head` ends before the empty line. Null if it is no request of HTTP/1.0 or 1.1. */
export function parseRequest(head: string): HttpRequest | null {
  const [first = '', ...lines] = head.split('\r\n');
  const [method = '', target = '', version = ''] = first.split(' ');
  if (!/^HTTP\/1\.[01]$/.test(version)) return null;
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(':');
    if (colon === -1) continue;
    const name = line.slice(0, colon).toLowerCase();
    const value = line.slice(colon + 1).trim();
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
  }
  const [path = ''] = target.split('?', 1);
  return { method, path, query: new URLSearchParams(target.slice(path.length)), headers };
}

export function encodeAnswer({ status, type, body, headers }: Answer, hasBody: boolean): Buffer {
  const lines = Object.entries({
    'Content-Type': type,
    'Content-Length': Buffer.byteLength(body),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    Connection: 'close',
    ...headers,
  }).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`HTTP/1.1 ${status} ${REASONS[status]}\r\n${lines.join('')}\r\n${hasBody ? body : ''}`);
}
