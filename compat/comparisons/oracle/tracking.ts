/**
 * Client-side caching in both servers: the same steps by several connections. After each step, every connection must have received the same bytes.
 * A message may take a moment longer from a cluster.
 */
import { connect, type Socket } from 'node:net';

import type { Deployment } from '../../harness/deployment.ts';
import { printable } from '../../harness/resp.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { waitFor } from '../../harness/wait.ts';

/** Shows that the server has sent everything that came before. */
const MARK = 'PING compat-end\r\n';
const MARK_REPLY = /(\*2\r\n\$4\r\npong\r\n)?\$10\r\ncompat-end\r\n/g;
const LATE_MS = 10_000;
const ANSWER_MS = 60_000;
const ATTEMPTS = 5;

/** `a: command; command`; `{b}` stands for the id of that connection. */
const SCENARIOS: Readonly<Record<string, readonly string[]>> = {
  'whoever changes a key': [
    'a: HELLO 3',
    'a: CLIENT TRACKING ON',
    'a: GET k',
    'b: SET k 1',
    'b: SET k 2',
    'a: MGET k j k',
    'a: MSET k 3 j 3',
    'a: EXISTS k',
    'b: RENAME k l',
    'a: GET l',
    'b: PEXPIRE l 100000000',
    'a: TYPE l',
    'b: DEL l',
    'b: DEL l',
    'a: CLIENT TRACKINGINFO',
    'a: FLUSHALL',
    'a: CLIENT TRACKING OFF',
    'b: FLUSHALL',
  ],
  transactions: [
    'a: HELLO 3',
    'a: CLIENT TRACKING ON',
    'a: MULTI; GET k; SET k 1; EXEC',
    'a: EVAL "return redis.call(\'GET\', KEYS[1])" 1 k',
    'b: SET k 2',
  ],
  OPTIN: [
    'a: HELLO 3',
    'a: CLIENT TRACKING ON OPTIN',
    'a: GET k',
    'a: CLIENT CACHING YES',
    'a: CLIENT TRACKINGINFO',
    'a: GET j',
    'a: CLIENT TRACKINGINFO',
    'b: MSET k 1 j 1',
    'a: CLIENT CACHING YES',
    'a: GET',
    'a: GET k',
    'a: CLIENT CACHING YES',
    'a: MULTI; GET j; EXEC',
    'a: GET k',
    'b: MSET k 1 j 1',
    'a: CLIENT CACHING NO',
    'a: CLIENT TRACKING ON OPTOUT',
    'a: CLIENT TRACKING ON BCAST',
  ],
  OPTOUT: [
    'a: HELLO 3',
    'a: CLIENT TRACKING ON OPTOUT',
    'a: CLIENT CACHING NO',
    'a: CLIENT TRACKINGINFO',
    'a: GET k',
    'a: GET j',
    'b: SET k 1',
    'b: SET j 1',
    'a: CLIENT CACHING YES',
  ],
  BCAST: [
    'a: HELLO 3',
    'a: CLIENT TRACKING ON PREFIX k',
    'a: CLIENT TRACKING ON BCAST PREFIX k PREFIX j',
    'b: MSET {k}2 1 x{k} 1',
    'b: MSET k2 1',
    'b: SET j 1',
    'a: SET k1 1',
    'a: CLIENT TRACKING ON BCAST PREFIX k1',
    'a: CLIENT TRACKING ON BCAST PREFIX x PREFIX xy',
    'a: CLIENT TRACKING ON BCAST NOLOOP PREFIX x',
    'a: SET k1 1',
    'b: SET k1 1',
    'a: CLIENT TRACKINGINFO',
    'b: FLUSHDB',
    'a: RESET',
    'a: CLIENT TRACKINGINFO',
  ],
  REDIRECT: [
    'a: CLIENT TRACKING ON REDIRECT {b}',
    'a: GET k',
    'c: SET k 1',
    'b: SUBSCRIBE __redis__:invalidate',
    'a: GET k',
    'c: SET k 2',
    'c: FLUSHALL',
    'a: HELLO 3',
    'a: GET k',
    'b: QUIT',
    'c: SET k 3',
    'a: GET k',
    'c: SET k 4',
    'a: CLIENT TRACKING ON REDIRECT 99999',
    'a: CLIENT TRACKING ON REDIRECT {a} REDIRECT {a}',
  ],
};

class Connection {
  readonly #socket: Socket;
  received = '';
  isClosed = false;
  id = '';

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk) => (this.received += chunk.toString('latin1')));
    socket.on('close', () => (this.isClosed = true));
    socket.on('error', () => undefined);
  }

  static async open({ endpoints }: Deployment, index: number): Promise<Connection> {
    const { host, port } = endpoints[index % endpoints.length] ?? {};
    const socket = connect({ host: host ?? '', port: port ?? 0, noDelay: true });
    await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('error', reject));
    const connection = new Connection(socket);
    connection.id = (await connection.call('CLIENT ID')).slice(1, -2);
    return connection;
  }

  /** Everything that was received since the last call, the answer included. */
  async call(command: string): Promise<string> {
    if (this.isClosed) return '';
    const before = this.received.match(MARK_REPLY)?.length ?? 0;
    this.#socket.write(`${command === '' ? '' : `${command.replaceAll('; ', '\r\n')}\r\n`}${MARK}`);
    const isAnswered = (): boolean => this.isClosed || (this.received.match(MARK_REPLY)?.length ?? 0) > before;
    await waitFor({ what: `the answer to ${command}`, timeoutMs: ANSWER_MS, everyMs: 2 }, isAnswered);
    return this.take();
  }

  take(): string {
    const { received } = this;
    this.received = '';
    return received.replace(MARK_REPLY, '');
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** One server's side of a scenario. */
class Stage {
  readonly #connections: ReadonlyMap<string, Connection>;

  constructor(connections: ReadonlyMap<string, Connection>) {
    this.#connections = connections;
  }

  /** `nodes`: those of the connections. */
  static async open(deployment: Deployment, nodes: readonly number[]): Promise<Stage> {
    const open = async (name: string, i: number): Promise<readonly [string, Connection]> => [
      name,
      await Connection.open(deployment, nodes[i] ?? 0),
    ];
    const stage = new Stage(new Map(await Promise.all(['a', 'b', 'c'].map(open))));
    await stage.run('c: FLUSHALL');
    return stage;
  }

  /** What each connection has received. */
  async run(step: string): Promise<string[]> {
    const command = step.slice(3).replace(/\{([abc])\}/g, (_, name: string) => this.#connections.get(name)?.id ?? '');
    const received = new Map([[step[0], await this.#connections.get(step[0] ?? '')?.call(command)]]);
    return this.#more([...this.#connections.keys()].map((name) => received.get(name) ?? ''));
  }

  async #more(received: readonly string[]): Promise<string[]> {
    const more = await Promise.all([...this.#connections.values()].map((connection) => connection.call('')));
    return received.map((text, i) => normal(text + (more[i] ?? ''), this.#connections));
  }

  /** Waits until the connections have received as much as expected. */
  async until(expected: readonly string[], received: string[]): Promise<string[]> {
    const untilMs = performance.now() + LATE_MS;
    let present = received;
    while (present.some((text, i) => text.length < (expected[i]?.length ?? 0)) && performance.now() < untilMs) {
      present = await this.#more(present);
    }
    return present;
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
  }
}

/** Without what differs between any two servers. */
function normal(text: string, connections: ReadonlyMap<string, Connection>): string {
  let result = text.replace(/(\$6\r\nserver\r\n)[^]*?(\$7\r\nmodules\r\n)/g, '$1$2');
  for (const [name, { id }] of connections) result = result.replaceAll(`:${id}\r\n`, `:{${name}}\r\n`);
  return result;
}

export async function runTracking(oracle: Deployment, target: Deployment): Promise<StepResult> {
  const startMs = performance.now();
  let failures = 0;
  for (const name of Object.keys(SCENARIOS)) {
    let difference = await firstDifference(oracle, target, name);
    // A partition that changes its leader outdates everything, and a cluster that has just started moves its leaders.
    for (let i = 1; i < ATTEMPTS && difference !== null; i += 1)
      difference = await firstDifference(oracle, target, name);
    if (difference === null) continue;
    failures += 1;
    const shown = (texts: readonly string[]): string => printable(Buffer.from(texts.join(' | '), 'latin1'));
    console.log(`\nDIFFERENCE  client-side caching, ${name}: ${difference.step}`);
    console.log(`  redis:  ${shown(difference.expected)}\n  ${target.name}: ${shown(difference.actual)}`);
  }
  const result: StepResult = {
    name: `${target.name} client-side caching`,
    verdict: failures === 0 ? 'passed' : 'failed',
    tookMs: performance.now() - startMs,
    summary: `${Object.values(SCENARIOS).flat().length} steps of several connections, ${failures} scenarios differ`,
  };
  console.log(stepLine(result));
  return result;
}

interface StepDifference {
  readonly step: string;
  readonly expected: readonly string[];
  readonly actual: readonly string[];
}

async function firstDifference(oracle: Deployment, target: Deployment, name: string): Promise<StepDifference | null> {
  // A client can only send its messages to another one of the same node.
  const nodes = name === 'REDIRECT' ? [0, 0, 1] : [0, 1, 2];
  const [there, here] = await Promise.all([Stage.open(oracle, nodes), Stage.open(target, nodes)]);
  try {
    for (const step of SCENARIOS[name] ?? []) {
      const expected = await there.run(step);
      const actual = await here.until(expected, await here.run(step));
      if (actual.join('|') !== expected.join('|')) return { step, expected, actual };
    }
    return null;
  } finally {
    there.close();
    here.close();
  }
}
