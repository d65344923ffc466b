/** The web console of the nodes of kahuna-cluster: their ports, and a login. */
import { randomBytes } from 'node:crypto';
import { KahunaError } from '../base/errors.ts';
import { CommandClient } from '../node/command-client.ts';
import { occupy, release } from '../node/local-cluster.ts';
import type { NodeAddress } from '../node/logging/start-report.ts';
import { ErrorReply } from '../resp/reply.ts';
import { CLUSTER_PORT_OFFSET, type ClusterArguments, PORT_MAX } from './cluster-options.ts';

const ADMIN_PORT_OFFSET = 200;
const LOGIN_MS_MAX = 15_000;
const USER = 'kahuna-console';

/** What the console needs, and nothing that writes. docs/operations/monitoring.md has the same rules. */
export const VIEWER_RULES = `%R~* +info +latency|histogram +slowlog|get
  +kahuna.cluster|nodes +kahuna.cluster|partitions +select +scan +type +pttl +memory|usage
  +kahuna.lock|list +kahuna.lock|info +kahuna.lock|waiters +kahuna.seq|list +kahuna.seq|get
  +kahuna.semaphore|list +kahuna.semaphore|info +kahuna.semaphore|waiters
  +kahuna.backup|list +kahuna.hold|list +kahuna.revisions +kahuna.asof +kahuna.range
  +strlen +getrange +hlen +hscan +scard +sscan +llen +lrange +zcard +zrange +xlen +xrange`.split(/\s+/);

/** The admin port of each node. A default port that is in use must not prevent the start, and becomes 0. */
export async function chooseAdminPorts({ ports, adminPorts }: ClusterArguments): Promise<readonly number[]> {
  if (adminPorts !== null) return adminPorts;
  const own = ports.flatMap((port) => [port, port + CLUSTER_PORT_OFFSET]);
  const wanted = ports.map((port) => port + ADMIN_PORT_OFFSET);
  return Promise.all(
    wanted.map(async (port) => (port <= PORT_MAX && !own.includes(port) && (await isFree(port)) ? port : 0)),
  );
}

async function isFree(port: number): Promise<boolean> {
  try {
    await release(await occupy(port));
    return true;
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    return false;
  }
}

/**
 * Returns a sentence that says how to log in. The console refuses users without a password, so a cluster that needs none
 * gets a read-only user for it. Giving `default` a password instead would lock out the clients. Anybody may read
 * the settings of such a cluster, so this user may too, which completes the health checks.
 */
export async function provideLogin({ host, port, url }: NodeAddress): Promise<string> {
  const ownLogin = 'Log in to the console as any user that has a password.';
  if (!url.startsWith('redis:')) return ownLogin;
  const password = randomBytes(12).toString('hex');
  const signal = AbortSignal.timeout(LOGIN_MS_MAX);
  try {
    const client = await CommandClient.connect({ host, port, connectTimeoutMs: LOGIN_MS_MAX, signal });
    const reply = await client
      .call(['ACL', 'SETUSER', USER, 'reset', 'on', `>${password}`, ...VIEWER_RULES, '+config|get'])
      .finally(() => client.close());
    return reply instanceof ErrorReply ? ownLogin : `Log in to the console as ${USER} with the password ${password}`;
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    return ownLogin;
  }
}
