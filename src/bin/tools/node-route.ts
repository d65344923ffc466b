/** The route of `kahuna/client` over several nodes, with the login and the TLS options of kahuna-cli. */
import { Failover } from '../../client/failover.ts';
import { ANSWER_TIMEOUT_MS } from '../../client/limits.ts';
import { listOfAddresses, type NodeAddress } from '../../client/node-lists.ts';
import { connectCli, LoginRefused } from '../cli-connection.ts';
import type { CliOptions } from '../cli-options.ts';
import { readTlsOptions } from '../cli-tls.ts';
import type { HostAndPort } from './arguments.ts';

/** Rejects like `connectCli` unless one of the nodes accepts the login. The caller closes the route. */
export async function openRoute(options: CliOptions, addresses: readonly HostAndPort[]): Promise<Failover> {
  await mustReachAny(options, addresses);
  const { user, password, tls } = options;
  const list = await listOfAddresses(addresses, password === '' ? {} : { username: user, password });
  if (tls === undefined) return new Failover(list);
  // Each node's certificate must match its own name.
  const nodes = list
    .nodes()
    .map((node): NodeAddress => ({ ...node, options: { tls: readTlsOptions(tls, node.model.options.host ?? '') } }));
  return new Failover({ ...list, nodes: () => nodes });
}

/** Trial connections give the advice and the exit codes of the other sub-commands. */
async function mustReachAny(options: CliOptions, addresses: readonly HostAndPort[]): Promise<void> {
  const done = new AbortController();
  const timer = setTimeout(() => done.abort(new Error(`no reply for ${ANSWER_TIMEOUT_MS} ms`)), ANSWER_TIMEOUT_MS);
  const reach = async (address: HostAndPort): Promise<void> => {
    (await connectCli({ ...options, ...address }, { database: 0, mustLogIn: true, signal: done.signal })).close();
  };
  try {
    await Promise.any(addresses.map(reach));
  } catch (error) {
    const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    throw errors.find((one) => one instanceof LoginRefused) ?? errors[0];
  } finally {
    clearTimeout(timer);
    done.abort();
  }
}
