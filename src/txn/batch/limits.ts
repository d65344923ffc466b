/** Limits of batches, with unit and reason. None of them fails a request: it waits for a later attempt. */

// -------------------------------------------------------------------------------------------------------------
// Bounds on the memory of a batch, and on the delay that one member can cause the others

/** Requests in one batch. Each waits for the evaluation of all others. */
export const MEMBERS_MAX = 128;
/** Keys of a request that may join a batch or a renewal notice. A larger request would delay the others. */
export const MEMBER_KEYS_MAX = 64;
/** The same for its arguments, and for what it writes, in bytes. */
export const MEMBER_BYTES_MAX = 256 * 1024;
/** A batch that has written this many bytes leaves its remaining members to the next one. */
export const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** The same for the time that it has spent evaluating and fetching, in command timeouts. Others wait for its locks. */
export const BATCH_TIMEOUTS_MAX = 0.2;
/**
 * Time slices for which one member may be evaluated while the others wait. SCRIPT KILL looks for a script at the node of
 * its client, so this also holds for a single forwarded request.
 */
export const MEMBER_SLICES_MAX = 10;
/** Round trips that the evaluation of one member may need while the others wait. */
export const MEMBER_ROUNDS_MAX = 32;
/** After more conflicts a request continues alone, because another member may be causing all of them. */
export const MEMBER_CONFLICTS_MAX = 4;
/** Contended keys that are noted within CONTENDED_MS. More make the oldest ones be forgotten earlier. */
export const CONTENDED_KEYS_MAX = 4_096;
/** Longer keys are not noted, to bound the memory; in bytes. */
export const CONTENDED_KEY_BYTES_MAX = 1_024;
/**
 * A node with more requests than this forwards none of those without a common key. This bounds the requests that a
 * silent coordinator can hold up.
 */
export const INDEPENDENT_FORWARDED_MAX = 32;

// -------------------------------------------------------------------------------------------------------------
// Deadlines, which leave a request the time to continue alone

/**
 * Time for which a batch waits in one partition for keys that only some of its members need, in command timeouts. It also
 * checks this often whether forwarded members must return.
 */
export const FOREIGN_LOCK_TIMEOUTS = 0.25;
/**
 * Time that a request must have left to be forwarded, or to share a commit with requests for other keys, in command
 * timeouts. It must be able to continue alone afterwards.
 */
export const TIME_LEFT_TIMEOUTS_MIN = 0.5;
/** Time that a forwarded request leaves for its answer to reach the entry node, in command timeouts. */
export const ANSWER_MARGIN_TIMEOUTS = 0.1;
/** Time within which a batch without common keys must be prepared, besides its round trips, in ms. */
export const INDEPENDENT_PREPARE_MS = 250;

// -------------------------------------------------------------------------------------------------------------
// Tuning. Each constant has a row in compat/bench/README.md, which shows the throughput without it

/**
 * Time for which requests wait for the running attempt, in ms. After that they start a batch beside it, unless it
 * blocks them: it may be waiting for a key or a partition that they do not need. It also bounds the commit delay.
 */
export const QUEUE_WAIT_MS = 50;
/**
 * A key counts as contended for one to three times this long after the last sign of it, in ms. Requests for it are
 * forwarded (row "Forwarding").
 */
export const CONTENDED_MS = 500;
/**
 * Requests that may be under way at a node before further ones share a commit even without common keys. See the row
 * "Batches without a common key".
 */
export const INDEPENDENT_RUNNING_MAX = 4;
/**
 * With round trips above this time, in ms, that number grows in proportion, because requests that wait for a distant
 * node use no CPU time. So sharing begins at about 100 commits a second. Between distant nodes, the next batch starts
 * after the same time, which keeps that rate (bench: compat/bench/distance.ts, writers).
 */
export const INDEPENDENT_ROUND_TRIP_MS = 10;
/**
 * A node with more requests stays busy for this long, in ms, because it is idle for a moment after each batch. See the
 * row "Counting a node as busy".
 */
export const BUSY_MS = 250;
/** After a batch without a common key has failed, or was forwarded in vain, that is not tried for this long, in ms. */
export const INDEPENDENT_PAUSE_MS = 1_000;
