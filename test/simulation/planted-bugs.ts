/**
 * Planted bugs: each of them is a mistake that was made in some database. `npm run hunt` requires the
 * simulator to catch each one. A bug changes the real code for one run at a time, and restores it.
 */
import { ALL_KEYS_BUGS } from './planted/all-keys.ts';
import type { PlantedBug } from './planted/bug.ts';
import { COLLECTION_BUGS } from './planted/collections.ts';
import { EPHEMERAL_BUGS } from './planted/ephemeral.ts';
import { EVICTION_BUGS } from './planted/eviction.ts';
import { EXPIRY_BUGS } from './planted/expiry.ts';
import { FUNCTION_BUGS } from './planted/functions.ts';
import { SENTINEL_BUGS } from './planted/sentinel.ts';
import { SETTING_BUGS } from './planted/settings.ts';
import { FEED_BUGS } from './planted/feed.ts';
import { TRANSACTION_BATCH_BUGS } from './planted/transaction-batches.ts';
import { PREFETCH_BUGS } from './planted/prefetch.ts';
import { HISTORY_BUGS } from './planted/history.ts';
import { KEEPALIVE_BUGS } from './planted/keepalive.ts';
import { MEMBER_BUGS } from './planted/members.ts';
import { MERGE_BUGS } from './planted/merges.ts';
import { MOVE_BUGS } from './planted/moves.ts';
import { LOCK_BUGS } from './planted/locks.ts';
import { ONCE_BUGS } from './planted/once.ts';
import { PARTITION_BUGS } from './planted/partition.ts';
import { PIPELINE_BUGS } from './planted/pipelines.ts';
import { PUBSUB_BUGS } from './planted/pubsub.ts';
import { RAFT_BUGS } from './planted/raft.ts';
import { SCRUB_BUGS } from './planted/scrub.ts';
import { SLEEP_BUGS } from './planted/quiescence.ts';
import { SNAPSHOT_BUGS } from './planted/snapshots.ts';
import { SPLIT_BUGS } from './planted/splits.ts';
import { STORAGE_BUGS } from './planted/storage.ts';
import { THROTTLE_BUGS } from './planted/throttle.ts';
import { TRACKING_BUGS } from './planted/tracking.ts';
import { TRANSACTION_BUGS } from './planted/transactions.ts';
import { TRANSFER_BUGS } from './planted/transfers.ts';

export const plantedBugs: readonly PlantedBug[] = [
  ...ALL_KEYS_BUGS,
  ...COLLECTION_BUGS,
  ...EPHEMERAL_BUGS,
  ...EXPIRY_BUGS,
  ...FUNCTION_BUGS,
  ...SETTING_BUGS,
  ...SENTINEL_BUGS,
  ...FEED_BUGS,
  ...TRANSACTION_BATCH_BUGS,
  ...PREFETCH_BUGS,
  ...HISTORY_BUGS,
  ...MEMBER_BUGS,
  ...MERGE_BUGS,
  ...MOVE_BUGS,
  ...PARTITION_BUGS,
  ...PUBSUB_BUGS,
  ...RAFT_BUGS,
  ...SCRUB_BUGS,
  ...SLEEP_BUGS,
  ...SNAPSHOT_BUGS,
  ...SPLIT_BUGS,
  ...PIPELINE_BUGS,
  ...STORAGE_BUGS,
  ...TRACKING_BUGS,
  ...TRANSACTION_BUGS,
  ...TRANSFER_BUGS,
  ...ONCE_BUGS,
  ...KEEPALIVE_BUGS,
  ...LOCK_BUGS,
  ...EVICTION_BUGS,
  ...THROTTLE_BUGS,
];
