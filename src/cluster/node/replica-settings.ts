/** The options of a replica that follow from the settings of its node. */
import type { ReplicaOptions } from '../../partition/replica/replica-host.ts';
import { SILENCE_MAX_MS } from '../../transport/limits.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { electionTicksOf } from './raft-ticks.ts';

/**
 * Length of a lease as a fraction of the shortest election timeout, in thousandths; the rest allows for clock drift.
 */
const LEASE_PER_MILLE = 900;
/** Answers to requests are kept longer than the retry window by this time, in which a lost link is noticed, in ms. */
const REQUEST_WINDOW_SLACK_MS = SILENCE_MAX_MS + 1_000;

export function replicaSettings(
  options: ClusterNodeOptions,
  startingTimeoutMs: number,
): Pick<ReplicaOptions, 'readConsistency' | 'leaseMs' | 'commandTimeoutMs' | 'requestWindowMs' | 'logMemoryBytes'> {
  const { topology, mayGrow, settings } = options;
  const { values } = settings;
  const commandTimeoutMs = (): number => settings.values['command-timeout'];
  // A single node never retries requests: if it fails, its clients' requests fail with it.
  const hasRetries = topology.nodes.length > 1 || mayGrow;
  return {
    readConsistency: values['read-consistency'] === 'lease' ? 'lease' : 'quorum',
    // The other nodes count whole ticks, the first of which may be short.
    leaseMs: ((electionTicksOf(values) - 1) * values['heartbeat-interval'] * LEASE_PER_MILLE) / 1_000,
    commandTimeoutMs,
    // Other nodes rely on this time (requests/retry-window.ts), so CONFIG SET does not change it.
    requestWindowMs: hasRetries ? startingTimeoutMs + REQUEST_WINDOW_SLACK_MS : 0,
    logMemoryBytes: values['log-memory-size'],
  };
}
