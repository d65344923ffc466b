/** The workloads by name. */
import type { WorkloadName } from './names.ts';
import type { Workload } from '../workload.ts';
import type { Stage } from './stage.ts';
import { AppendWorkload, SnapshotWorkload } from './append.ts';
import { BacklogWorkload } from './backlog.ts';
import { CacheWorkload } from './cache.ts';
import { CatalogWorkload } from './catalog.ts';
import { CensusWorkload } from './census.ts';
import { EphemeralWorkload } from './ephemeral.ts';
import { EvictionWorkload } from './eviction.ts';
import { FeedWorkload } from './feed.ts';
import { FenceWorkload } from './fence.ts';
import { FlushWorkload } from './flush.ts';
import { FunctionsWorkload } from './functions.ts';
import { PubSubWorkload } from './pubsub.ts';
import { QueueWorkload } from './queue.ts';
import { SetWorkload } from './set.ts';
import { SortedSetWorkload } from './sorted-set.ts';
import { StreamWorkload } from './stream.ts';
import { SwapWorkload } from './swap.ts';
import { WaitWorkload } from './wait.ts';
import { WatchWorkload } from './watch.ts';
import { CounterWorkload } from './counter.ts';
import { ExpiryWorkload } from './expiry.ts';
import { FieldExpiryWorkload } from './field-expiry.ts';
import { JobsWorkload } from './jobs.ts';
import { KeepAliveWorkload } from './keepalive.ts';
import { LargeWorkload } from './large.ts';
import { HashWorkload } from './hash.ts';
import { LibraryLockWorkload } from './library-lock.ts';
import { LockWorkload } from './lock.ts';
import { LongWorkload } from './long.ts';
import { LongStringWorkload } from './long-string.ts';
import { MembersWorkload } from './members.ts';
import { OnceWorkload } from './once.ts';
import { OwnKeysWorkload } from './own-keys.ts';
import { PairWorkload } from './pair.ts';
import { PastWorkload } from './past.ts';
import { SemaphoreWorkload, SharedLockWorkload } from './permits.ts';
import { PipelineWorkload } from './pipeline.ts';
import { PoolWorkload } from './pool.ts';
import { RangeWorkload } from './range.ts';
import { RegisterWorkload } from './register.ts';
import { RegistrationWorkload } from './registration.ts';
import { ScanWorkload } from './scan.ts';
import { DispatchWorkload } from './dispatch.ts';
import { DiscoveryWorkload } from './discovery.ts';
import { ScriptWorkload } from './script.ts';
import { SentinelWorkload } from './sentinel.ts';
import { SequenceWorkload } from './sequence.ts';
import { SequenceUpdateWorkload } from './sequence-update.ts';
import { SettingsWorkload } from './settings.ts';
import { ThrottleWorkload } from './throttle.ts';
import { TransactionWorkload } from './transaction.ts';
import { TrimWorkload } from './trim.ts';
import { VaultWorkload } from './vault.ts';
import { UsersWorkload } from './users.ts';

const CREATE: Readonly<Record<WorkloadName, new (stage: Stage) => Workload>> = {
  counter: CounterWorkload,
  register: RegisterWorkload,
  lock: LockWorkload,
  keepAlive: KeepAliveWorkload,
  registration: RegistrationWorkload,
  semaphore: SemaphoreWorkload,
  sharedLock: SharedLockWorkload,
  sequence: SequenceWorkload,
  sequenceUpdate: SequenceUpdateWorkload,
  throttle: ThrottleWorkload,
  expiry: ExpiryWorkload,
  transaction: TransactionWorkload,
  scan: ScanWorkload,
  longString: LongStringWorkload,
  script: ScriptWorkload,
  discovery: DiscoveryWorkload,
  append: AppendWorkload,
  catalog: CatalogWorkload,
  fence: FenceWorkload,
  flush: FlushWorkload,
  set: SetWorkload,
  wait: WaitWorkload,
  watch: WatchWorkload,
  past: PastWorkload,
  pair: PairWorkload,
  snapshot: SnapshotWorkload,
  swap: SwapWorkload,
  census: CensusWorkload,
  long: LongWorkload,
  large: LargeWorkload,
  hash: HashWorkload,
  sortedSet: SortedSetWorkload,
  members: MembersWorkload,
  queue: QueueWorkload,
  stream: StreamWorkload,
  vault: VaultWorkload,
  fieldExpiry: FieldExpiryWorkload,
  users: UsersWorkload,
  pubsub: PubSubWorkload,
  functions: FunctionsWorkload,
  cache: CacheWorkload,
  feed: FeedWorkload,
  ephemeral: EphemeralWorkload,
  trim: TrimWorkload,
  pool: PoolWorkload,
  backlog: BacklogWorkload,
  jobs: JobsWorkload,
  dispatch: DispatchWorkload,
  ownKeys: OwnKeysWorkload,
  once: OnceWorkload,
  settings: SettingsWorkload,
  sentinel: SentinelWorkload,
  libraryLock: LibraryLockWorkload,
  pipeline: PipelineWorkload,
  range: RangeWorkload,
  eviction: EvictionWorkload,
};

export function createWorkload(name: WorkloadName, stage: Stage): Workload {
  return new CREATE[name](stage);
}
