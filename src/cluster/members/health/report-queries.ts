/**
 * Asks other nodes for their reports, from which the console judges the health of the cluster. A report is a list of
 * named texts, so a later release can add fields.
 */
import type { NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import type { NodeReport, NodeReports } from '../../api.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { PeerCalls } from '../../peer-calls.ts';

const QUERY = defineMessage({ name: 'reportQuery', kind: 104, since: 'advisory', schema: s.struct({ id: s.u32 }) });

const ANSWER = defineMessage({
  name: 'reportAnswer',
  kind: 105,
  since: 'advisory',
  schema: s.struct({ id: s.u32, fields: s.list(s.struct({ name: s.latin1, value: s.latin1 })) }),
});

export class ReportQueries implements NodeReports {
  readonly #calls: PeerCalls<s.Infer<typeof ANSWER.schema>>;
  #report: (() => NodeReport) | null = null;

  constructor(messenger: Messenger) {
    this.#calls = new PeerCalls(messenger, ANSWER);
    messenger.on(QUERY, (from, { id }) => {
      if (this.#report === null) return;
      messenger.send(from, ANSWER, { id, fields: [...this.#report()].map(([name, value]) => ({ name, value })) });
    });
  }

  attach(report: () => NodeReport): void {
    this.#report = report;
  }

  async ask(node: NodeId, timeoutMs: number): Promise<NodeReport | null> {
    const answer = await this.#calls.call(node, QUERY, { id: this.#calls.nextId() }, timeoutMs);
    return answer === null ? null : new Map(answer.fields.map(({ name, value }) => [name, value]));
  }

  close(): void {
    this.#report = null;
    this.#calls.abort();
  }
}
