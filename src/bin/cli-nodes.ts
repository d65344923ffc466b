/**
 * The other nodes to which the prompt may connect when its own is unreachable.
 *
 * An announced address may mean something else on the user's machine, and two clusters with the same names of nodes
 * have the same ids. So the addresses are used only if the first node was reached on the port that it announces, which
 * rules out most tunnels and port mappings, and then the node at such an address must also have the expected id.
 */
import { rethrowIfBug } from '../base/assert.ts';
import type { CommandClient } from '../node/command-client.ts';
import { ErrorReply, fieldsOf, itemsOf, type Reply } from '../resp/reply.ts';
import { CONNECT_TIMEOUT_MS, LoginRefused } from './cli-connection.ts';
import type { HostAndPort } from './tools/arguments.ts';
import { addressOf } from './tools/survey.ts';
import { cell } from './tools/tables.ts';

const LIST_MEMBERS = ['KAHUNA.CLUSTER', 'NODES'];

interface Member {
  readonly address: HostAndPort;
  readonly id: string;
  readonly isSelf: boolean;
}

interface Reached {
  readonly address: HostAndPort;
  readonly connection: CommandClient;
}

type Open = (address: HostAndPort, signal?: AbortSignal) => Promise<CommandClient>;

export class KnownNodes {
  #others: readonly Member[] = [];
  readonly #isEnabled: boolean;
  /** Each further lookup would add a denial to the ACL log. */
  #isDenied = false;

  constructor({ isEnabled }: { readonly isEnabled: boolean }) {
    this.#isEnabled = isEnabled;
  }

  loggedIn(): void {
    this.#isDenied = false;
  }

  get isEmpty(): boolean {
    return this.#others.length === 0;
  }

  async learn({ address: { host, port }, connection }: Reached): Promise<void> {
    if (!this.#isEnabled || this.#isDenied) return;
    const reply = await connection.call(LIST_MEMBERS);
    if (reply instanceof ErrorReply) {
      this.#isDenied = reply.text.startsWith('NOPERM');
      return;
    }
    const members = membersIn(reply);
    const self = members.find(({ isSelf }) => isSelf)?.address;
    const others = self?.port === port ? members.filter(({ isSelf }) => !isSelf) : [];
    // Nodes on the same machine keep the user's name for it, which their certificates may need.
    this.#others = others.map((one) =>
      one.address.host === self?.host ? { ...one, address: { ...one.address, host } } : one,
    );
  }

  /** Tries `address`, and then each other node once. Rejects with the error of `address`. */
  async reach(address: HostAndPort, open: Open): Promise<Reached> {
    // Without the lookup, the id of another node cannot be verified.
    if (this.isEmpty || this.#isDenied) return { address, connection: await open(address) };
    try {
      return await reachInTime(address, open);
    } catch (error) {
      if (error instanceof LoginRefused) throw error;
      for (const other of this.#others) {
        const reached = await reachInTime(other.address, open, other.id).catch(rethrowIfBug);
        if (reached !== undefined) return reached;
      }
      throw error;
    }
  }
}

/** The time limit includes the greeting, because a frozen process still accepts connections. */
async function reachInTime(address: HostAndPort, open: Open, id?: string): Promise<Reached> {
  const end = new AbortController();
  const timer = setTimeout(() => end.abort(new Error(`no answer within ${CONNECT_TIMEOUT_MS} ms`)), CONNECT_TIMEOUT_MS);
  try {
    const connection = await open(address, end.signal);
    const isMeant =
      id === undefined || membersIn(await connection.call(LIST_MEMBERS)).some((one) => one.isSelf && one.id === id);
    if (isMeant) return { address, connection };
    connection.close();
    throw new Error(`another server answers at ${address.host}:${address.port}`);
  } finally {
    clearTimeout(timer);
  }
}

/** Empty if the server is not Kahuna, or if the user may not list the members. */
function membersIn(reply: Reply): Member[] {
  const rows = itemsOf(reply).map(fieldsOf);
  return rows.flatMap((row) => {
    const address = addressOf(row);
    return address === null ? [] : { address, id: cell(row.get('hex-id')), isSelf: row.get('self') === 1 };
  });
}
