/** Every session command. */
import type { CommandSpec } from '../../commands/framework/spec.ts';
import type { SessionCommand } from '../session/session-command.ts';
import { aclCommands } from './acl.ts';
import { clientCommands } from './client.ts';
import { clusterCommands } from './cluster.ts';
import { commandLogCommands } from './commandlog.ts';
import { configCommands } from './config.ts';
import { connectionCommands } from './connection.ts';
import { debugCommands } from './debug.ts';
import { functionCommands } from './functions.ts';
import { infoCommands } from './info.ts';
import { introspectionCommands } from './introspection.ts';
import { kahunaAsofCommands } from './kahuna/kahuna-asof.ts';
import { kahunaBackupCommands } from './kahuna/kahuna-backup.ts';
import { kahunaClusterCommands } from './kahuna/kahuna-cluster.ts';
import { kahunaHoldsCommands } from './kahuna/kahuna-holds.ts';
import { kahunaOnceCommands } from './kahuna/kahuna-once.ts';
import { kahunaRangeCommands } from './kahuna/kahuna-range.ts';
import { kahunaTxCommands } from './kahuna/kahuna-tx.ts';
import { kahunaWatchCommands } from './kahuna/kahuna-watch.ts';
import { latencyCommands } from './latency.ts';
import { memoryCommands } from './memory.ts';
import { migrateCommands } from './migrate.ts';
import { pubsubCommands } from './pubsub.ts';
import { replicationCommands } from './replication.ts';
import { scriptingCommands } from './scripting.ts';
import { sentinelCommands } from './sentinel.ts';
import { serverCommands } from './server.ts';
import { slowLogCommands } from './slowlog.ts';
import { transactionCommands } from './transactions.ts';

/** Commands, and containers of commands (which cannot be run themselves). */
export const sessionCommands: readonly (SessionCommand | CommandSpec)[] = [
  ...aclCommands,
  ...clientCommands,
  ...clusterCommands,
  ...commandLogCommands,
  ...configCommands,
  ...connectionCommands,
  ...debugCommands,
  ...functionCommands,
  ...infoCommands,
  ...introspectionCommands,
  ...kahunaAsofCommands,
  ...kahunaBackupCommands,
  ...kahunaClusterCommands,
  ...kahunaHoldsCommands,
  ...kahunaOnceCommands,
  ...kahunaRangeCommands,
  ...kahunaTxCommands,
  ...kahunaWatchCommands,
  ...latencyCommands,
  ...memoryCommands,
  ...migrateCommands,
  ...pubsubCommands,
  ...replicationCommands,
  ...scriptingCommands,
  ...sentinelCommands,
  ...serverCommands,
  ...slowLogCommands,
  ...transactionCommands,
];
