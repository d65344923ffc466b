/** An address as Redis and URLs write it: 127.0.0.1:6379, [::1]:6379. A socket that has closed has none. */
export function withPort(host = '?', port = 0): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
