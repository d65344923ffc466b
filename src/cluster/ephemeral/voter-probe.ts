/**
 * Asks the voters of the ephemeral class what they remember. The probe carries the record of the generation, so a node
 * that answers uses this record or a later one.
 */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { PeerCalls } from '../peer-calls.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { Testimony } from './generation.ts';

const QUERY = defineMessage({
  name: 'ephemeralQuery',
  kind: 67,
  since: 3,
  schema: s.struct({ id: s.u32, revision: s.u64, text: s.latin1 }),
});

const ANSWER = defineMessage({
  name: 'ephemeralAnswer',
  kind: 68,
  since: 3,
  schema: s.struct({ id: s.u32, hasMemory: s.bool, hasLeader: s.bool }),
});

export interface VoterProbeHost {
  readonly node: NodeId;
  readonly messenger: Messenger;
  readonly text: Pick<SharedText, 'revision' | 'text' | 'adopt'>;
  /** Longest wait for an answer, in ms. */
  readonly settings: CurrentSettings<'election-timeout'>;
  /** Of this node, or of a connected one; 0 if it is unknown. */
  bootEpochOf(node: NodeId): number;
}

type Memory = Pick<Testimony, 'hasMemory' | 'hasLeader'>;

export class VoterProbe {
  readonly #host: VoterProbeHost;
  readonly #own: () => Memory;
  readonly #calls: PeerCalls<s.Infer<typeof ANSWER.schema>>;

  constructor(host: VoterProbeHost, own: () => Memory) {
    this.#host = host;
    this.#own = own;
    this.#calls = new PeerCalls(host.messenger, ANSWER);
    host.messenger.on(QUERY, (from, { id, revision, text }) => {
      host.text.adopt(revision, text);
      host.messenger.send(from, ANSWER, { id, ...own() });
    });
  }

  /** The reports of those nodes that answer in time. */
  async ask(nodes: readonly NodeId[]): Promise<readonly Testimony[]> {
    const testimonies = await Promise.all(
      nodes.map(async (node) => {
        const bootEpoch = this.#host.bootEpochOf(node);
        const memory = node === this.#host.node ? this.#own() : await this.#askOne(node);
        return memory === null ? [] : [{ node, bootEpoch, hasMemory: memory.hasMemory, hasLeader: memory.hasLeader }];
      }),
    );
    return testimonies.flat();
  }

  #askOne(node: NodeId): Promise<Memory | null> {
    const { revision, text } = this.#host.text;
    const timeoutMs = this.#host.settings.values['election-timeout'];
    return this.#calls.call(node, QUERY, { id: this.#calls.nextId(), revision, text }, timeoutMs);
  }

  close(): void {
    this.#calls.abort();
  }
}
