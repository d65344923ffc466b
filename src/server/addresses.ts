/** Addresses of connections: host:port, an IPv6 host in brackets or not, ?:0 if nothing is known. */

/** Without port and brackets; an IPv4-mapped IPv6 address is returned as IPv4. */
export function hostOf(address: string): string {
  const host = address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return host.replace(/^::ffff:(?=\d+\.\d+\.\d+\.\d+$)/i, '');
}

/** True if only this machine reaches `address`. A port may follow it. */
export function isLoopback(address: string): boolean {
  return (
    /^(127\.\d+\.\d+\.\d+|\[?(::ffff:127\.\d+\.\d+\.\d+|::1)\]?)(:\d+)?$/i.test(address) ||
    /^\/|^localhost(:|$)/.test(address)
  );
}

/** The hosts on which a server listens to accept connections to any address. */
export const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

export function isWildcard(host: string): boolean {
  return WILDCARDS.includes(host);
}

export function isHostName(host: string): boolean {
  return !/:|^[\d.]+$/.test(host);
}
