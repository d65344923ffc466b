/**
 * Hears the keyspace events of a server, so that a stream's events can be compared besides its replies.
 *
 * A node publishes the events of its own clients in their order. Those of clients at several nodes may overtake each
 * other, so they are compared in order only if there is one node.
 *
 * Redis emits `expired` when it finds the key, by a command or by its random search. So that event has a defined
 * position only among the events of its own key.
 */
import { RespClient } from '../../harness/client.ts';
import type { Deployment } from '../../harness/deployment.ts';
import { itemsOf, printable } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';

const TIMEOUT_MS = 60_000;
/** Without `new` and `keymiss`, which differ (docs/reference/notifications.md). */
const CLASSES = 'AKE';
const MARK = 'end of the events';

export class EventListener {
  readonly #deployment: Deployment;
  readonly #client: RespClient;

  private constructor(deployment: Deployment, client: RespClient) {
    this.#deployment = deployment;
    this.#client = client;
  }

  static async open(deployment: Deployment, node: number): Promise<EventListener> {
    const endpoint = deployment.endpoints[node % deployment.endpoints.length];
    if (endpoint === undefined) throw new Error(`${deployment.name} has no nodes`);
    const client = await RespClient.connect({ ...endpoint });
    await client.must('CONFIG', 'SET', 'notify-keyspace-events', CLASSES);
    await client.must('SUBSCRIBE', MARK);
    await client.must('PSUBSCRIBE', '__key*@*__:*');
    return new EventListener(deployment, client);
  }

  /** What was heard, as `channel: payload`, once everything has arrived that was published before this call. */
  async heard(): Promise<readonly string[]> {
    const { endpoints, name } = this.#deployment;
    for (const endpoint of endpoints) {
      const client = await RespClient.connect({ ...endpoint });
      await client.must('PUBLISH', MARK, '');
      client.close();
    }
    let messages: readonly string[] = [];
    await waitFor({ what: `${name}: the end of the events`, timeoutMs: TIMEOUT_MS, everyMs: 1 }, () => {
      messages = this.#messages();
      return Promise.resolve(messages.length - withoutMarks(messages).length === endpoints.length);
    });
    const events = withoutMarks(messages);
    return endpoints.length === 1 ? events : events.toSorted();
  }

  #messages(): readonly string[] {
    return this.#client.unsolicited.map(({ value }) => {
      const [channel = '', payload = ''] = itemsOf(value)
        .slice(-2)
        .map((item) => (item.type === 'bulk' ? printable(item.bytes) : item.type));
      return `${channel}: ${payload}`;
    });
  }

  close(): void {
    this.#client.close();
  }
}

function withoutMarks(messages: readonly string[]): readonly string[] {
  return messages.filter((message) => !message.startsWith(MARK));
}

/** The first difference, or null. */
export function differenceOf(redis: readonly string[], told: readonly string[], isOrdered: boolean): string | null {
  const expected = isOrdered ? withEarlyExpiries(redis) : redis.toSorted();
  const kahuna = isOrdered ? withEarlyExpiries(told) : told;
  const at = expected.findIndex((event, i) => event !== kahuna[i]);
  if (at === -1 && expected.length === kahuna.length) return null;
  const from = at === -1 ? expected.length : at;
  const around = (events: readonly string[]): string => events.slice(Math.max(0, from - 2), from + 3).join(' | ');
  return `event ${from + 1}\n    redis:  ${around(expected)}\n    kahuna: ${around(kahuna)}`;
}

/** Moves each `expired` right behind the event before it that has the same key. */
function withEarlyExpiries(events: readonly string[]): readonly string[] {
  const moved: string[] = [];
  for (const event of events) {
    const { key, name } = partsOf(event);
    const at = name === 'expired' ? moved.findLastIndex((other) => partsOf(other).key === key) + 1 : moved.length;
    moved.splice(at, 0, event);
  }
  return moved;
}

function partsOf(event: string): { readonly key?: string; readonly name?: string } {
  const match =
    /^__keyspace@\d+__:(?<key>.*): (?<name>\S+)$/s.exec(event) ??
    /^__keyevent@\d+__:(?<name>\S+?): (?<key>.*)$/s.exec(event);
  return match?.groups ?? {};
}
