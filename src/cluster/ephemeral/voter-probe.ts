/**
 * Asks the voters of the ephemeral class what they remember. The probe carries the record of the generation, so a node
 * that answers uses this record or a later one.
 *
 *   ephemeralQuery:   u32 number | u64 revision | record (after its length)
 *   ephemeralAnswer:  u32 number | u8 has memory | u8 has a leader
 */
import { ByteReader } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { Testimony } from './generation.ts';

export interface VoterProbeHost {
  readonly node: NodeId;
  readonly timers: Timers;
  readonly transport: Pick<Transport, 'begin' | 'end'>;
  readonly text: Pick<SharedText, 'revision' | 'text' | 'told'>;
  /** Longest wait for an answer, in ms. */
  readonly electionTimeoutMs: number;
  /** Of this node, or of a connected one; 0 if it is unknown. */
  bootEpochOf(node: NodeId): number;
  /** Messages were written, and must be sent at the end of the tick. */
  wake(): void;
}

type Memory = Pick<Testimony, 'hasMemory' | 'hasLeader'>;

export class VoterProbe {
  readonly #host: VoterProbeHost;
  readonly #own: () => Memory;
  readonly #open = new Map<number, (memory: Memory | null) => void>();
  #lastNumber = 0;

  constructor(host: VoterProbeHost, own: () => Memory) {
    this.#host = host;
    this.#own = own;
  }

  /** The reports of those nodes that answer in time. */
  async ask(nodes: readonly NodeId[]): Promise<readonly Testimony[]> {
    const testimonies = await Promise.all(
      nodes.map(async (node) => {
        const bootEpoch = this.#host.bootEpochOf(node);
        const memory = node === this.#host.node ? this.#own() : await this.#askOne(node);
        return memory === null ? [] : [{ node, bootEpoch, ...memory }];
      }),
    );
    return testimonies.flat();
  }

  #askOne(node: NodeId): Promise<Memory | null> {
    const { transport, text, timers, electionTimeoutMs } = this.#host;
    const writer = transport.begin(node, MESSAGE_KINDS.ephemeralQuery, false);
    if (writer === null) return Promise.resolve(null);
    const number = (this.#lastNumber + 1) >>> 0;
    this.#lastNumber = number;
    writer.u32(number);
    writer.u64(text.revision);
    writer.lengthPrefixed(Buffer.from(text.text, 'latin1'));
    transport.end(node);
    this.#host.wake();
    return new Promise((resolve) => {
      const settle = (memory: Memory | null): void => {
        timer.cancel();
        this.#open.delete(number);
        resolve(memory);
      };
      const timer = timers.after(electionTimeoutMs, () => {
        settle(null);
      });
      this.#open.set(number, settle);
    });
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  queried(from: NodeId, payload: Uint8Array): void {
    const { transport, text } = this.#host;
    const reader = new ByteReader(payload);
    const number = reader.u32();
    text.told(reader.u64(), Buffer.from(reader.lengthPrefixed()).toString('latin1'));
    const { hasMemory, hasLeader } = this.#own();
    const writer = transport.begin(from, MESSAGE_KINDS.ephemeralAnswer, false);
    if (writer === null) return;
    writer.u32(number);
    writer.u8(hasMemory ? 1 : 0);
    writer.u8(hasLeader ? 1 : 0);
    transport.end(from);
    this.#host.wake();
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  answered(payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    this.#open.get(reader.u32())?.({ hasMemory: reader.u8() === 1, hasLeader: reader.u8() === 1 });
  }

  close(): void {
    for (const settle of this.#open.values()) settle(null);
  }
}
