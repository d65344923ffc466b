/** The open transactions of a replica that leads; none if it does not. */
import type { Replica } from '../../src/partition/replica/replica.ts';

export const preparedAt = ({ leadership }: Replica) =>
  [...(leadership.activeLeaderState()?.locks.participants ?? [])].filter(({ isPrepared }) => isPrepared);

export const decidedAt = ({ leadership }: Replica) => [...(leadership.activeLeaderState()?.decisions.values() ?? [])];
