/** The subcommands of CLUSTER that Kahuna refuses. Each error names the reason and the alternative. */
import { after, block, integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { fail, genericError } from '../../resp/errors.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { SessionRun } from '../session/session-command.ts';

const refuse =
  (what: string, instead: string): SessionRun =>
  () =>
    fail(genericError(`CLUSTER ${what} is not supported: ${instead}`));

const BY_PARTITION = 'slots belong to partitions, see KAHUNA.CLUSTER SPLIT, MERGE and MOVE';
const BY_ELECTION = 'each partition elects its leader with Raft, see KAHUNA.CLUSTER TRANSFER';
const BY_MEMBERSHIP = 'a node joins with the setting join, and leaves with KAHUNA.CLUSTER REMOVE';
const BY_BALANCER = 'the balancer assigns replicas, see KAHUNA.CLUSTER MOVE and REPLICATION';
const BY_SLOT = 'keys are not indexed by slot';

const countKeysInSlot = sessionCommand({
  name: 'CLUSTER|COUNTKEYSINSLOT',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: keys are not indexed by slot.',
  complexity: 'O(1)',
  flags: ['stale'],
  args: [integer('slot')],
  run: refuse('COUNTKEYSINSLOT', BY_SLOT),
});

const getKeysInSlot = sessionCommand({
  name: 'CLUSTER|GETKEYSINSLOT',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: keys are not indexed by slot.',
  complexity: 'O(log(N)) where N is the number of requested keys',
  flags: ['stale'],
  args: [integer('slot'), integer('count')],
  run: refuse('GETKEYSINSLOT', BY_SLOT),
});

const addSlots = sessionCommand({
  name: 'CLUSTER|ADDSLOTS',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(N) where N is the total number of hash slot arguments',
  flags: ['admin', 'stale'],
  args: [many(integer('slot'))],
  run: refuse('ADDSLOTS', BY_PARTITION),
});

const addSlotsRange = sessionCommand({
  name: 'CLUSTER|ADDSLOTSRANGE',
  group: 'cluster',
  since: '7.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(N) where N is the total number of the slots between the start slot and end slot arguments.',
  flags: ['admin', 'stale'],
  args: [many(block('start-slot_end-slot', integer('start-slot'), integer('end-slot')))],
  run: refuse('ADDSLOTSRANGE', BY_PARTITION),
});

const bumpEpoch = sessionCommand({
  name: 'CLUSTER|BUMPEPOCH',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: each partition manages its own Raft term.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [],
  run: refuse('BUMPEPOCH', BY_ELECTION),
});

const deleteSlots = sessionCommand({
  name: 'CLUSTER|DELSLOTS',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(N) where N is the total number of hash slot arguments',
  flags: ['admin', 'stale'],
  args: [many(integer('slot'))],
  run: refuse('DELSLOTS', BY_PARTITION),
});

const deleteSlotsRange = sessionCommand({
  name: 'CLUSTER|DELSLOTSRANGE',
  group: 'cluster',
  since: '7.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(N) where N is the total number of the slots between the start slot and end slot arguments.',
  flags: ['admin', 'stale'],
  args: [many(block('start-slot_end-slot', integer('start-slot'), integer('end-slot')))],
  run: refuse('DELSLOTSRANGE', BY_PARTITION),
});

const failover = sessionCommand({
  name: 'CLUSTER|FAILOVER',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: failover is automatic. Use KAHUNA.CLUSTER TRANSFER to choose a leader.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [optional(oneOf('options', token('FORCE'), token('TAKEOVER')))],
  run: refuse('FAILOVER', BY_ELECTION),
});

const flushSlots = sessionCommand({
  name: 'CLUSTER|FLUSHSLOTS',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [],
  run: refuse('FLUSHSLOTS', BY_PARTITION),
});

const forget = sessionCommand({
  name: 'CLUSTER|FORGET',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: use KAHUNA.CLUSTER REMOVE to remove a node.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [text('node-id')],
  run: refuse('FORGET', BY_MEMBERSHIP),
});

const meet = sessionCommand({
  name: 'CLUSTER|MEET',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: start the new node with the setting join instead.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [text('ip'), integer('port'), optional(integer('cluster_bus_port'))],
  run: refuse('MEET', BY_MEMBERSHIP),
});

const replicate = sessionCommand({
  name: 'CLUSTER|REPLICATE',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: the balancer assigns replicas. Use KAHUNA.CLUSTER MOVE or REPLICATION.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [text('node-id')],
  run: refuse('REPLICATE', BY_BALANCER),
});

const reset = sessionCommand({
  name: 'CLUSTER|RESET',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: use KAHUNA.CLUSTER REMOVE to remove a node.',
  complexity: 'O(N) where N is the number of known nodes. The command may execute a FLUSHALL as a side effect.',
  flags: ['admin', 'noscript', 'stale'],
  args: [optional(oneOf('hard_soft', token('HARD'), token('SOFT')))],
  run: refuse('RESET', BY_MEMBERSHIP),
});

const setConfigEpoch = sessionCommand({
  name: 'CLUSTER|SET-CONFIG-EPOCH',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: each partition manages its own Raft term.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [integer('config-epoch')],
  run: refuse('SET-CONFIG-EPOCH', BY_ELECTION),
});

const setSlot = sessionCommand({
  name: 'CLUSTER|SETSLOT',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Refused: slots belong to partitions. Use KAHUNA.CLUSTER SPLIT, MERGE or MOVE.',
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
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
  run: refuse('SETSLOT', BY_PARTITION),
});

export const refusedClusterCommands = [
  addSlots,
  addSlotsRange,
  bumpEpoch,
  countKeysInSlot,
  deleteSlots,
  deleteSlotsRange,
  failover,
  flushSlots,
  forget,
  getKeysInSlot,
  meet,
  replicate,
  reset,
  setConfigEpoch,
  setSlot,
] as const;
