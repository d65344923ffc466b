/**
 * Limits of a partition, with unit and reason. Past a limit, requests are refused or wait.
 */
import { ANSWER_BYTES_MAX } from '../commands/framework/answer-size.ts';

/** Evaluated but uncommitted mutations of one partition. Beyond it writes wait. */
export const UNCOMMITTED_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Entries of this size and more do not count towards the limits at which short writes wait, because one long
 * value must not stop the others. Requests of this size wait until there is headroom.
 */
export const UNCOUNTED_ENTRY_BYTES = 1024 * 1024;
/**
 * Writes with arguments of this size and more are evaluated one after the other, while those in the log have fewer
 * uncommitted bytes than the second limit: all others wait behind them (leader/flow/write-queue.ts).
 */
export const LONG_WRITE_BYTES = 64 * 1024;
export const LONG_UNCOMMITTED_BYTES = 1_000_000;
/** A write of this size and more has its strings staged, or its memory prepared, before its evaluation. */
export const PREPARED_BYTES_MIN = 4 * 1024 * 1024;
/**
 * Bytes of staged writes (leader/staged-writes.ts) that may be uncommitted. Other requests' changes wait behind them,
 * and may share an entry with the next ones. So the limit falls if a commit is delayed by more than `slowMs`, and rises
 * if by less than `fastMs`.
 */
export const STAGED_WRITES_UNCOMMITTED = { bytesMin: 256 * 1024, bytesMax: 1024 * 1024, fastMs: 15, slowMs: 40 };
/** Bytes of staged writes that may be waiting for LevelDB. */
export const STAGED_WRITES_UNAPPLIED_BYTES = 8 * 1024 * 1024;
/** Bytes that may be staged for one request. */
export const STAGED_WRITES_BYTES_MAX = 512 * 1024 * 1024;
/** Interval at which a stalled task checks whether there is headroom, in ms. */
export const HEADROOM_RETRY_MS = 20;
/** Committed entries that LevelDB has not taken yet, at a leader. Beyond it writes wait. */
export const UNAPPLIED_BYTES_MAX = 96 * 1024 * 1024;
/**
 * The same at a follower: beyond it, the leader holds back further entries until LevelDB has taken some. It is so far
 * above the leader's own limit that only a node that is slower than the others reaches it.
 */
export const FOLLOWED_BYTES_MAX = 4 * UNAPPLIED_BYTES_MAX;
/**
 * Multiples of the limits of the log: up to which the shortest writes pass, up to which flow control fills it, up to
 * which renewals and releases of locks pass (leader/flow/write-queue.ts), and up to which a follower takes entries
 * that it cannot apply yet.
 */
export const FULLNESS_MAX = { shortest: 1.25, limited: 1.4, lease: 1.5, follower: 2 };
/** One open batch is closed early at this size, so that one entry stays far below frame and flush limits. */
export const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Once the open batch holds this many bytes of a request's changes, the request may not change another key. So each
 * request may change keys of this total size, or a single one of any length. Beyond that it is refused, and none of it
 * is applied.
 */
export const CHANGES_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Limit for the changes of a request together with its answer. The longest value fits, and so does the entry into a
 * flush of the log.
 */
export const ENTRY_BYTES_MAX = ANSWER_BYTES_MAX;
/**
 * Bytes that may wait for the next flush before further long entries must wait for the one after it. Short entries
 * still join it up to the second limit, which keeps a flush with the longest entry within what the log can write: a
 * replica that waited would send no heartbeats.
 */
export const STAGED_BYTES_MAX = 64 * 1024 * 1024;
export const STAGED_WITH_SHORT_BYTES_MAX = ENTRY_BYTES_MAX + 2 * STAGED_BYTES_MAX;
/**
 * Time after a flush for which a follower collects entries that its leader commits without it, in ms. It is below the
 * time for which the leader collects them (HELD_MS in transport/limits.ts), so that the two delays rarely add up.
 */
export const DEFERRED_FLUSH_MS = 5;
/** Time for which a batch stays open if it only carries out decisions that no request waits for, in ms. */
export const DEFERRED_BATCH_MS = 20;
/** Record bytes handed to one LevelDB batch; more wait for the next. */
export const APPLY_BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** An entry of this size or more is handed to LevelDB over several ticks of the event loop. */
export const LONG_ENTRY_BYTES = 256 * 1024;
/** Pause between LevelDB batches of a node, in ms (replica/apply-pace.ts). */
export const APPLY_PAUSE_MS = 25;
/**
 * The pause is repeated up to `countMax` times while `changesMin` changes arrive in each, or several partitions wait.
 * It is not repeated for `hurriedMs` after something has needed it short. Longer pauses save hardly more CPU time, and
 * their batches delay locks under load (bench: compat/bench/overload.ts).
 */
export const APPLY_EXTENSION = { changesMin: 200, countMax: 3, hurriedMs: 5_000 };
/** Bytes of a group's waiting entries that end a pause early, unless it may be extended. */
export const APPLY_EARLY_BYTES = 256 * 1024;
/** Requests waiting for a key, a load or a range scan in one partition. */
export const PARKED_REQUESTS_MAX = 100_000;
/** A changed queue of a lock is copied into its record after this time, so shorter waits cost no write. */
export const QUEUE_COPY_DELAY_MS = 50;
/** A lock waits this long for a waiter to come back, after a change of leader or the loss of the link to its node. */
export const PLACE_KEPT_MS = 2_000;
/**
 * Length of a background task's slice in ms. It is shorter than that of requests (base/pause.ts), because another
 * client's write takes several ticks until its reply, and is delayed by a slice in each.
 */
export const BACKGROUND_SLICE_MS = 3;
/**
 * Length of the requests' slice in ms while changes wait for its end. Clients then handle the replies to one batch
 * while the leader evaluates the next. With a longer slice, clients and leader would take turns.
 */
export const WRITE_SLICE_MS = 2;
/**
 * Answers from this length on count towards the slice by their length, even if the command is not measured, because
 * composing and sending them takes time. Otherwise a thousand GETs of a megabyte would be one tick.
 */
export const LONG_ANSWER_BYTES = 16 * 1024;
export const ANSWER_BYTES_PER_MS = 512 * 1024;
/**
 * Evaluations may use the same time for this long if no tick ends in between, in ms. Keys may appear to expire later by
 * as much.
 */
export const TIME_HELD_MS = 20;
/** Bytes of all entries since a node's last checkpoint that start the next one. A restart has to index them again. */
export const CHECKPOINT_LOG_BYTES = 16 * 1024 * 1024;
/**
 * Log files that may stay because of one group's older entries, as a multiple of the memory that all groups of the node
 * use for entries: small flushes take whole sectors, and groups write at different rates.
 */
export const LOG_FILES_PER_MEMORY = 4;
/**
 * Log bytes of a group in memory, besides those kept for followers, beyond which writes wait until compaction
 * catches up.
 */
export const LOG_BYTES_MAX = 384 * 1024 * 1024;
/** Time between two attempts to drop entries that only their age protects, in ms. */
export const COMPACT_AGAIN_MS = 1_000;
/** Keys and elements that one run of the expiry cycle deletes at most, or a few more. */
export const EXPIRED_PER_CYCLE_MAX = 1_000;
/**
 * Deleted keys whose names are remembered, per partition: about 1.5 MB (tombstones.ts). Fewer if `maxmemory` is small:
 * all leaders of a node together keep about one for each BYTES_PER_TOMBSTONE of it.
 */
export const TOMBSTONES_MAX = 4_096;
export const BYTES_PER_TOMBSTONE = 8_192;
/** The most keys that are packed before an evaluation. The others wait for a later evaluation or a timer. */
export const PACKED_PER_EVALUATION = 256;
export const PACKED_PER_TICK = 8_192;
/**
 * The resident keys that unloading visits at once. In a bulk load all keys were used recently, so it visits them all
 * before it frees any. At the urgent rate, that would delay locks by half a second (bench: compat/bench/growth).
 */
export const UNLOAD_STEPS = { usual: 2_000, urgent: 20_000 };
/**
 * Elements of a large collection, in bytes, that are sent at once to a command which also needs keys of other
 * partitions, as SUNION may. A larger collection is copied, and sent in pages. Commands with keys in one partition are
 * sent to the collection's leader instead.
 */
export const SENT_COLLECTION_BYTES_MAX = 1024 * 1024;
/** Bytes of the elements in one answer with parts of large collections. The coordinator may not need them. */
export const PART_BYTES_MAX = 256 * 1024;
/** Elements in one range of such a part. */
export const PART_ELEMENTS_MAX = 1_024;
/** Elements in one page of a copy, and their bytes: it is made in less than 10 ms. */
export const PAGE_ELEMENTS_MAX = 16_000;
export const PAGE_ELEMENT_BYTES_MAX = 1024 * 1024;
/** Elements of all copies in a partition; a copy takes some 30 bytes for each, since it shares the strings. */
export const COPIED_ELEMENTS_MAX = 20_000_000;
/** Elements of a staged value that are sent at once; the receiver adds them in a few ms. */
export const STAGED_ELEMENTS_MAX = 4_000;
/** Elements of all staged values in a partition, in bytes. */
export const STAGED_VALUES_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Time after which a copy is dropped if no page of it was asked for, in ms; likewise for a staged value that gets no
 * request.
 */
export const COPY_LEASE_MS = 10_000;
/**
 * Maximum number of pages of a string that are loaded within an evaluation; longer strings are loaded asynchronously.
 */
export const SYNCHRONOUS_PAGES_MAX = 16;
/** Evaluations of one request that ended in "not resident" before it is refused. */
export const LOAD_ROUNDS_MAX = 1_000;
/** Total size of the revisions that one request returns, in bytes; a single one may be longer. */
export const HISTORY_BYTES_MAX = 64 * 1024 * 1024;
/** Scan positions remembered so that SCAN resumes in O(1). */
export const SCAN_CURSORS_MAX = 4_096;
/** Lists of names that a node keeps between the pages of scans (records/indexed-names.ts), and their memory. */
export const NAME_LISTS_MAX = 32;
export const NAME_LISTS_BYTES_MAX = 8 * 1024 * 1024;
/**
 * The ledger of repeated requests is kept for this time after the last repetition, and at most for this time after it
 * was built, in ms. It grows with every write, while a new one holds only answers that may still be requested.
 */
export const LEDGER_KEPT_MS = 30_000;
export const LEDGER_AGE_MAX_MS = 60_000;

/**
 * A commit timestamp from another partition may be ahead of the local time by at most this, in ms. Timestamps only
 * order commits, so running ahead costs nothing. Beyond this limit a clock must be wrong, and every participating
 * partition would have to follow it. While revisions are ordered across partitions, it limits only snapshots.
 */
export const CLOCK_AHEAD_MAX_MS = 60_000;
/**
 * A timestamp that a client names may be ahead of everything that the partition knows by at most this, in ms: another
 * partition with a faster clock may have issued it. A timestamp beyond this is refused as lying in the future. If it
 * were read, it would become the present of all partitions, and keys that expire before it would vanish from every
 * snapshot.
 */
export const TIMESTAMP_AHEAD_MAX_MS = 5_000;
/** Maximum time for which an unprepared participant holds its keys if its coordinator does not renew it, in ms. */
export const LOCK_LEASE_MAX_MS = 600_000;
/** Time for which a participant that has many keys to lock keeps them until it is prepared, in ms. */
export const PREPARING_LEASE_MS = 10_000;
/**
 * Time after which a client loses its reservation of a key, in ms. Its request for the element usually arrives
 * within a round trip.
 */
export const RESERVATION_LEASE_MS = 1_000;
/**
 * Remaining lease of an unprepared participant once a flush or a swap of databases asks for the partition lock, in ms.
 */
export const PRIORITY_LEASE_MS = 200;
/**
 * An abort that the coordinator did not request is remembered for this time after its transaction can no longer commit,
 * in ms.
 */
export const ABORT_KEPT_MS = 60_000;
/** Command timeouts by which progress extends a wait for locks. The leader and the coordinator each grant this. */
export const LOCK_GRACE_TIMEOUTS = 4;
