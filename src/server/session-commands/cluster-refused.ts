/** The subcommands of CLUSTER that Kahuna refuses. Each error names the reason and the alternative. */
import { after, block, integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import type { CommandDefinition } from '../../commands/framework/spec.ts';
import { fail, genericError } from '../../resp/errors.ts';
import { type SessionCommand, sessionCommand } from '../session/session-command.ts';

interface Reason {
  readonly summary: string;
  readonly error: string;
}

const BY_PARTITION: Reason = {
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  error: 'slots belong to partitions, see KAHUNA.CLUSTER SPLIT, MERGE and MOVE',
};
const BY_ELECTION: Reason = {
  summary: 'Refused: each partition manages its own Raft term.',
  error: 'each partition elects its leader with Raft, see KAHUNA.CLUSTER TRANSFER',
};
const BY_MEMBERSHIP: Reason = {
  summary: 'Refused: use KAHUNA.CLUSTER REMOVE to remove a node.',
  error: 'a node joins with the setting join, and leaves with KAHUNA.CLUSTER REMOVE',
};
const BY_BALANCER: Reason = {
  summary: 'Refused: the balancer assigns replicas. Use KAHUNA.CLUSTER MOVE or REPLICATION.',
  error: 'the balancer assigns replicas, see KAHUNA.CLUSTER MOVE and REPLICATION',
};

function refused(subcommand: string, reason: Reason, definition: Partial<CommandDefinition> = {}): SessionCommand {
  return sessionCommand({
    name: `CLUSTER|${subcommand}`,
    group: 'cluster',
    since: '3.0.0',
    summary: reason.summary,
    complexity: 'O(1)',
    flags: ['admin', 'stale'],
    args: [],
    ...definition,
    run: () => fail(genericError(`CLUSTER ${subcommand} is not supported: ${reason.error}`)),
  });
}

const SLOTS = { complexity: 'O(N) where N is the total number of hash slot arguments', args: [many(integer('slot'))] };
const SLOT_RANGES = {
  since: '7.0.0',
  complexity: 'O(N) where N is the total number of the slots between the start slot and end slot arguments.',
  args: [many(block('start-slot_end-slot', integer('start-slot'), integer('end-slot')))],
};

export const refusedClusterCommands = [
  refused('ADDSLOTS', BY_PARTITION, SLOTS),
  refused('ADDSLOTSRANGE', BY_PARTITION, SLOT_RANGES),
  refused('BUMPEPOCH', BY_ELECTION),
  refused('DELSLOTS', BY_PARTITION, SLOTS),
  refused('DELSLOTSRANGE', BY_PARTITION, SLOT_RANGES),
  refused('FAILOVER', BY_ELECTION, {
    summary: 'Refused: failover is automatic. Use KAHUNA.CLUSTER TRANSFER to choose a leader.',
    args: [optional(oneOf('options', token('FORCE'), token('TAKEOVER')))],
  }),
  refused('FLUSHSLOTS', BY_PARTITION),
  refused('FORGET', BY_MEMBERSHIP, { args: [text('node-id')] }),
  refused('MEET', BY_MEMBERSHIP, {
    summary: 'Refused: start the new node with the setting join instead.',
    args: [text('ip'), integer('port'), optional(integer('cluster_bus_port'))],
  }),
  refused('REPLICATE', BY_BALANCER, { args: [text('node-id')] }),
  refused('RESET', BY_MEMBERSHIP, {
    complexity: 'O(N) where N is the number of known nodes. The command may execute a FLUSHALL as a side effect.',
    flags: ['admin', 'noscript', 'stale'],
    args: [optional(oneOf('hard_soft', token('HARD'), token('SOFT')))],
  }),
  refused('SET-CONFIG-EPOCH', BY_ELECTION, { args: [integer('config-epoch')] }),
  refused('SETSLOT', BY_PARTITION, {
    args: [
      integer('slot'),
      oneOf(
        'subcommand',
        after('IMPORTING', text('node-id')),
        after('MIGRATING', text('node-id')),
        after('NODE', text('node-id')),
        token('STABLE'),
      ),
    ],
  }),
] as const;
