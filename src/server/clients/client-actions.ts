/** What CLIENT LIST, KILL and UNBLOCK do to the clients of this node, whichever node has got the request. */
import type { ClientAnswer } from '../../cluster/api.ts';
import { isKeyword, mustIntegerAt, textAt } from '../arguments.ts';
import { type Asker, chosenClients } from './client-filters.ts';
import { describeClient } from './client-line.ts';
import type { Clients } from './clients.ts';

/** Throws ReplyError. */
export function listClients(asker: Asker, clients: Clients, argv: readonly Buffer[]): ClientAnswer {
  const lines = chosenClients(asker, 'LIST', argv, clients.all()).map((client) => `${describeClient(client)}\n`);
  return { count: lines.length, text: lines.join('') };
}

/** Returns the number of clients. Throws ReplyError, with nothing changed. */
export function killClients(asker: Asker, clients: Clients, argv: readonly Buffer[]): number {
  const victims =
    argv.length === 3
      ? [...clients.all()].filter(({ connection }) => connection.remoteAddress === textAt(argv, 2))
      : chosenClients(asker, 'KILL', argv, clients.all());
  for (const client of victims) {
    // The calling client gets its answer before it is closed.
    if (client === asker) client.endAfterReplies();
    else client.kill();
  }
  return victims.length;
}

/**
 * Ends the wait of a parked command as its timeout would, and returns 1 if there was one. A command that is being served
 * meanwhile is left alone. Throws ReplyError.
 */
export function unblockClient(clients: Clients, argv: readonly Buffer[]): number | Promise<number> {
  const client = clients.get(mustIntegerAt(argv, 2));
  if (client === undefined) return 0;
  const isError = argv[3] !== undefined && isKeyword(argv[3], 'ERROR');
  if (client.replicaWait !== null) {
    client.replicaWait.end(isError);
    return 1;
  }
  const work = client.blockedWork;
  if (work === null) return 0;
  return client.context.cluster.unblock(work, isError ? 'error' : 'timeout').then(Number);
}
