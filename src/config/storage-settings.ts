/** The settings of the Raft log, LevelDB, retention, the scrub and backups. */
import { backupTargets } from './backup-targets.ts';
import { duration, integer, memory, text } from './kinds.ts';
import { firstEnabled, looserLimit, own, ownLive, ownShared, redis } from './specs.ts';
import { DAY, GB, HOUR, KB, LONG_MAX, MB, MINUTE, SECOND } from './units.ts';

export const STORAGE_SETTINGS = {
  dir: redis('storage', {
    kind: text({ description: 'path' }),
    default: './data',
    doc: 'Data directory. It is created if it does not exist.',
  }),
  'log-segment-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Size of one segment file of the Raft log, in whole 4 KiB pages. It is capped at 1/64 of the size of the disk.',
  }),
  'log-memory-size': own('storage', {
    kind: memory({ min: MB, max: 16 * GB }),
    default: 64 * MB,
    doc:
      'Amount of Raft log that each partition retains, in memory and on disk, so that followers can catch up. A ' +
      'leader keeps up to 16 times as much on disk for an absent follower. Unless it is set, all partitions together ' +
      'retain at most a sixteenth of the memory.',
  }),
  'checkpoint-interval': own('storage', {
    kind: duration({ min: SECOND, max: HOUR }),
    default: MINUTE,
    doc: 'Maximum time between checkpoints. It bounds how much of the log must be replayed after a power failure.',
  }),
  'data-cache-size': own('storage', {
    kind: memory({ min: MB, max: 64 * GB }),
    default: 32 * MB,
    doc: 'Size of the LevelDB block cache. The default is lower on a machine with little memory.',
  }),
  'data-write-buffer-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 16 * MB,
    doc:
      'Size at which LevelDB writes its memtable to a file. It is capped at 1/128 of the size of the disk. ' +
      'The default is lower on a machine with little memory.',
  }),
  'disk-reserve': ownLive('storage', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 0,
    doc:
      'Free disk space below which writes that add data are rejected. With 0, the reserve is chosen ' +
      'automatically: 544 MB with the default file sizes, or less on a disk smaller than 4 GB. See ' +
      '[troubleshooting](../operations/troubleshooting.md#a-full-disk).',
  }),
  'lock-max-records': ownShared('storage', {
    kind: integer({ min: 0, max: 1_000_000_000 }),
    default: 100_000,
    reconcile: Math.max,
    doc:
      'The number of lock names above which a partition deletes the records of free locks. It never deletes that of ' +
      'a held lock, and tokens still increase. See [locks](../reference/locks.md#records-of-free-locks).',
  }),
  'once-max-records': ownShared('storage', {
    kind: integer({ min: 1, max: 1_000_000_000 }),
    default: 10_000_000,
    reconcile: Math.max,
    doc:
      'The number of records of `KAHUNA.ONCE` that one user may have in one partition. At this number, new ids of ' +
      'that user get `ONCEFULL` until records expire; none is dropped early. The idempotency ids of all sequences ' +
      'count as one more user.',
  }),
  'version-retention': ownShared('storage', {
    kind: duration({ min: 0, max: 365 * DAY }),
    default: 0,
    reconcile: Math.max,
    doc:
      'How long a version of a value is retained after it was overwritten or deleted, for historical reads such ' +
      'as `KAHUNA.ASOF`. With 0, only the versions that a hold (`KAHUNA.HOLD`) needs are retained.',
  }),
  'version-retention-count': ownShared('storage', {
    kind: integer({ min: 0, max: 1_000_000 }),
    default: 0,
    reconcile: looserLimit,
    doc:
      'Maximum number of old versions retained for each key, apart from those that a hold needs. 0 means no ' +
      'limit. Strings longer than 16 KiB are stored in pages, and their old pages are removed with the versions ' +
      'that they belong to.',
  }),

  'scrub-rate': ownShared('storage', {
    kind: memory({ min: 0, max: GB }),
    default: 256 * KB,
    reconcile: firstEnabled,
    doc:
      'Bytes per second that each node reads to compare the replicas of the partitions that it leads. The other ' +
      'replicas read the same amount. A replica that differs from the majority is rebuilt. 0 disables the ' +
      'scrub.',
  }),
  'scrub-interval': ownShared('storage', {
    kind: duration({ min: SECOND, max: 365 * DAY }),
    default: DAY,
    doc: 'Pause between the end of one complete scrub of a partition and the start of the next.',
  }),

  'backup-place': own('storage', {
    kind: backupTargets,
    default: new Map<string, string>(),
    doc:
      'Named backup locations. `KAHUNA.BACKUP` can store backups only in these, and in none if the list is ' +
      'empty. See [backup](../operations/backup.md#back-up-from-any-client).',
  }),
  'backup-rate': ownShared('storage', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 32 * MB,
    doc:
      'Bytes per second that `KAHUNA.BACKUP CREATE` reads if the command has no `RATE` option. 0 means no ' + 'limit.',
  }),
};
