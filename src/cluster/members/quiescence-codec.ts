/**
 * The messages about quiesced groups (quiescer.ts). Readers throw KahunaError 'BYTES_MALFORMED'.
 *
 *   quiesced:           u32 group | u64 term | u64 last index | u64 partition time | u64 monotonic clock
 *   awake:              u32 number, then each: u32 group
 *   coalescedHeartbeat: u64 wall clock | u64 monotonic clock |
 *                       u32 number, then each: u32 group | u64 partition time
 *
 * All times are the sender's, in whole ms.
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';

export interface GroupTime {
  readonly group: GroupId;
  readonly timeMs: number;
}

export interface Quiesced extends GroupTime {
  readonly term: Term;
  readonly index: LogIndex;
  readonly monotonicMs: number;
}

export interface CoalescedHeartbeat {
  readonly wallMs: number;
  readonly monotonicMs: number;
  readonly times: readonly GroupTime[];
}

export function writeQuiesced(writer: ByteWriter, { group, term, index, timeMs, monotonicMs }: Quiesced): void {
  writer.u32(group);
  for (const number of [term, index, timeMs, monotonicMs]) writer.u64(number);
}

export function readQuiesced(payload: Uint8Array): Quiesced {
  const reader = new ByteReader(payload);
  const group = reader.u32();
  const quiesced = { group, term: reader.u64(), index: reader.u64(), timeMs: reader.u64(), monotonicMs: reader.u64() };
  reader.expectEnd();
  return quiesced;
}

export function writeAwake(writer: ByteWriter, groups: readonly GroupId[]): void {
  writer.u32(groups.length);
  for (const group of groups) writer.u32(group);
}

export function readAwake(payload: Uint8Array): readonly GroupId[] {
  const reader = new ByteReader(payload);
  const groups: GroupId[] = [];
  for (let left = reader.u32(); left > 0; left--) groups.push(reader.u32());
  reader.expectEnd();
  return groups;
}

export function writeCoalescedHeartbeat(writer: ByteWriter, { wallMs, monotonicMs, times }: CoalescedHeartbeat): void {
  writer.u64(wallMs);
  writer.u64(monotonicMs);
  writer.u32(times.length);
  for (const { group, timeMs } of times) {
    writer.u32(group);
    writer.u64(timeMs);
  }
}

export function readCoalescedHeartbeat(payload: Uint8Array): CoalescedHeartbeat {
  const reader = new ByteReader(payload);
  const wallMs = reader.u64();
  const monotonicMs = reader.u64();
  const times: GroupTime[] = [];
  for (let left = reader.u32(); left > 0; left--) times.push({ group: reader.u32(), timeMs: reader.u64() });
  reader.expectEnd();
  return { wallMs, monotonicMs, times };
}
