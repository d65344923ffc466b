/** Raft's times in ticks, from the settings. A tick lasts one `heartbeat-interval`. */
import type { SettingValues } from '../../config/settings.ts';

/** Number of heartbeats per election timeout in a group without activity, so that two may come late. */
const IDLE_HEARTBEATS_PER_ELECTION = 3;

export function electionTicksOf(values: SettingValues): number {
  return Math.max(2, Math.round(values['election-timeout'] / values['heartbeat-interval']));
}

export function idleHeartbeatTicksOf(electionTicks: number): number {
  return Math.max(1, Math.floor(electionTicks / IDLE_HEARTBEATS_PER_ELECTION));
}
