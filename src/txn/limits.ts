/** Limits of transactions, with unit and reason. */

/** Number of lock-free attempts of a read-only request. If keys keep changing, it takes locks after that. */
export const READ_ROUNDS_MAX = 8;
/**
 * Time after which a read-only request begins no further attempt without locks, in ms. An attempt waits for each flush
 * or swap of databases that it meets, so it may take long.
 */
export const LOCK_FREE_READS_MS = 100;
/**
 * Total size of the objects that a transaction writes, in bytes: they are sent to each partition and stored in one
 * entry there.
 */
export const WRITTEN_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Total size of what an interactive transaction reads, or one that concerns all keys, or a script without declaring it,
 * in bytes: it stays in memory until the end.
 */
export const READ_BYTES_MAX = 256 * 1024 * 1024;
/**
 * Time for which a transaction may hold the global lock, in command timeouts. Other requests do not wait longer than
 * that (LOCK_GRACE_TIMEOUTS).
 */
export const GLOBAL_LOCK_TIMEOUTS_MAX = 4;
/**
 * Time between two searches for deadlocks, in command timeouts. A request may have to wait for several deadlocks in a
 * row, and must not time out meanwhile.
 */
export const DEADLOCK_CHECK_TIMEOUTS = 0.05;
/** Least time that an attempt which has got its locks in one partition has for the next one, in command timeouts. */
export const LOCK_STEP_TIMEOUTS = 0.25;
/** Keys that an interactive transaction may read or write. */
export const TRANSACTION_KEYS_MAX = 10_000;
/**
 * Restarts of an evaluation after which a script or an EXEC is suspended instead. Further ones also have a time
 * limit (evaluator.ts).
 */
export const RESTARTS_BEFORE_SUSPENSION = 16;
/** Restarts of an evaluation that cannot be suspended, in one attempt. Their cost is quadratic. */
export const RESTARTS_MAX = 2_000;
/** Time that a request which shows its revision first allows for its preparation, besides a round trip, in ms. */
export const PREPARE_MARGIN_MS = 4;
/**
 * The time in which a request discovers keys does not count against its deadline, up to this age of the request, in
 * command timeouts. An evaluation may keep restarting, or an EXEC be suspended, for as long.
 */
export const DISCOVERY_TIMEOUTS_MAX = 24;
/**
 * Number of times that an evaluation waits for remote calls on large collections before it fetches the elements of
 * those that fit into one answer, and of all others. A script sends its commands one by one, and each carries all
 * changes before it.
 */
export const CALLS_BEFORE_SHORT_COPY = 16;
export const CALLS_BEFORE_LONG_COPY = 1_000;
/** Arguments of a command that is tried on partial collections. A longer one is a remote call, which can pause. */
export const PARTIAL_ARGUMENTS_MAX = 1_000;
/** Total size of the predicted collections whose elements are fetched in one round, in bytes. */
export const PREDICTED_ELEMENT_BYTES_MAX = 8 * 1024 * 1024;
/** Memory of a fetched key besides its name and value, in bytes. */
export const FETCHED_KEY_BYTES = 300;
/**
 * Memory for the elements of large collections that all requests of a node together have fetched from other partitions,
 * in bytes: about five million members of ten characters. The results take the same amount again.
 */
export const FETCHED_ELEMENT_BYTES_MAX = 512 * 1024 * 1024;
/** Commands of one EXEC that are sent together to the partition of a large collection. */
export const CALLS_AT_ONCE_MAX = 1_000;
/**
 * Pause before an attempt after the second and each later conflict, in ms: the maximum, and the increase per earlier
 * attempt.
 */
export const CONFLICT_PAUSE_MAX_MS = 20;
export const CONFLICT_PAUSE_STEP_MS = 2;
/** Decisions, by anchor, that are carried out everywhere and that the anchor may forget with the next commit. */
export const SETTLED_MAX = 256;
/** Time after which the anchor is told to forget them without a commit, in ms. */
export const SETTLED_KEPT_MS = 1_000;
/** Number of times that a coordinator sends a decision to a participant before it leaves the rest to recovery. */
export const RESOLVE_TRIES_MAX = 3;
/**
 * A prepared participant whose coordinator is alive is settled through the anchor when its age exceeds the command
 * timeout by this much, in ms.
 */
export const SETTLE_SLACK_MS = 2_000;
/**
 * Age at which the anchor's leader carries out a decision itself because the coordinator has not reported that it is
 * carried out, in ms.
 */
export const DECISION_GRACE_MS = 10_000;
