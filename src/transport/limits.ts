/** Limits of connections between nodes, with unit and reason. */

/** Largest message from an authenticated peer, in bytes: the largest log entry plus its headers. */
export const MESSAGE_BYTES_MAX = 1152 * 1024 * 1024;
/**
 * Largest frame of a connection for a snapshot, in bytes. Messages are not split there, so the largest one must fit.
 */
export const FRAME_BYTES_MAX = MESSAGE_BYTES_MAX + 64 * 1024;
/** Longest message of a link that is sent in one piece, in bytes. */
export const WHOLE_BYTES_MAX = 64 * 1024;
/** The same for a message of a stream while the link is congested, so that heartbeats and locks overtake bulk replies. */
export const CONGESTED_WHOLE_BYTES_MAX = 4 * 1024;
/** For messages of Raft, a link counts as congested only if this many bytes wait in its connection. */
export const RAFT_WHOLE_BACKLOG_BYTES_MAX = 1024 * 1024;
/**
 * Longest piece of longer ones, in bytes: about 1 ms on a fast network. (Half of it costs a leader 10 % more time for a
 * long value.)
 */
export const PIECE_BYTES = 128 * 1024;
/** A frame of this size is sent before the tick ends, in bytes. */
export const FRAME_BYTES_FULL = 256 * 1024;
/** Largest frame of a link, in bytes: one that was nearly full, and one more message. */
export const LINK_FRAME_BYTES_MAX = FRAME_BYTES_FULL + PIECE_BYTES;
/** Messages of a link that are sent in pieces at the same time; further ones wait. */
export const OPEN_MESSAGES_MAX = 64;
/**
 * Bytes of pieces that may be in flight without a confirmation: at first, and the bounds within which this window
 * changes. All other messages wait behind them, so the minimum is the amount that a slow link (1 MB/s) carries in a
 * quarter of the default election time-out.
 */
export const WINDOW_BYTES_FIRST = 1024 * 1024;
export const WINDOW_BYTES_MIN = 256 * 1024;
export const WINDOW_BYTES_MAX = 8 * 1024 * 1024;
/**
 * If a piece is queued on its way for less than the first time, the window grows; if for longer than the second, the
 * window shrinks. In ms.
 */
export const PIECE_DELAY_SHORT_MS = 50;
export const PIECE_DELAY_LONG_MS = 150;
/**
 * Received bytes after which the receiver sends a confirmation; less than the smallest window, or the sender would wait
 * for ever.
 */
export const TAKEN_BYTES_STEP = 128 * 1024;
/**
 * Least time between two frames of a link without an urgent message, in ms. No request waits for such a frame, and each
 * wakes the receiver, which costs SET an eighth more CPU time (bench: compat/bench).
 */
export const HELD_MS = 7;
/** Largest frame before the peer is authenticated. */
export const HANDSHAKE_BYTES_MAX = 4 * 1024;
/** Time for a connection to be made and authenticated, in ms. */
export const HANDSHAKE_TIMEOUT_MS = 3_000;
/** Bytes waiting for one peer above which messages that may be lost are dropped. */
export const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;
/** Pause before the first new attempt to connect, and the longest one, in ms. */
export const RECONNECT_MIN_MS = 20;
export const RECONNECT_MAX_MS = 500;
/** A link is closed when nothing was received for this long, in ms. */
export const SILENCE_MAX_MS = 4_000;
/** Interval at which an idle link sends a keep-alive message, in ms. */
export const KEEP_ALIVE_MS = 1_000;
/** Memory that a peer's outgoing buffer keeps between ticks, in bytes. */
export const SCRATCH_BYTES_KEPT = 1024 * 1024;
/** Interval at which a lasting problem between two nodes is logged again, in ms. */
export const REFUSAL_REPEAT_MS = 10 * 60_000;
/** A member that cannot be reached for this long is worth a warning, in ms; a restart takes less. */
export const UNREACHABLE_MS = 5_000;
/** Number of logged problems to remember: all kinds for a few members; unknown nodes share one entry per kind. */
export const REFUSALS_REMEMBERED_MAX = 100;
/** Time to send the reason of a refusal, in ms. */
export const CLOSE_GRACE_MS = 1_000;
/**
 * A node to which a peer should connect asks that peer for the reason after this time, and again at this interval, in
 * ms.
 */
export const INQUIRY_MS = 5_000;
