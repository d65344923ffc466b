/** Checks the server before an import or export begins. */
import type { Connection } from './connection.ts';

/** Throws unless the server is a Kahuna whose SCAN and DBSIZE cover all keys on this connection. */
export async function mustSeeAllOfKahuna(server: Connection): Promise<void> {
  const info = String(await server.call<Buffer>('INFO', 'server'));
  // Both listen on port 6379 by default, so a forgotten option would otherwise write to the Redis.
  if (!info.includes('kahuna_version:')) throw new Error('The server is not a Kahuna. Check its host and port.');
  if (!info.includes('redis_mode:cluster')) return;
  const [, setting] = (await server.call<readonly Buffer[]>('CONFIG', 'GET', 'cluster-clients')).map(String);
  const [, port] = /laddr=\S+:(\d+)/.exec(String(await server.call<Buffer>('CLIENT', 'INFO'))) ?? [];
  if (setting === 'all' || setting === port) {
    throw new Error('This port shows only the keys of one node. Use a port that cluster-clients does not cover.');
  }
}
