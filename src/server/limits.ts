/**
 * Fixed bounds on the resources of one client, and of all clients together. Where Redis has a setting (`maxclients`,
 * `timeout`, `client-output-buffer-limit` …), Kahuna has it too; these bounds apply besides.
 */

/**
 * Commands of one session that are dispatched and not yet answered. Past it the session stops dispatching until half of
 * them are answered; large enough that a pipeline keeps a partition's batches full across one round trip between nodes.
 */
export const PENDING_COMMANDS_MAX = 4096;

/** Argument bytes of those commands; a few large values fill it, small ones never do. */
export const PENDING_BYTES_MAX = 64 * 1024 * 1024;

/**
 * The window of pending commands whose replies may be long or late (reply-window.ts): its first size, the bytes of
 * replies that it may expect, the size up to which a reply counts as short, and the time up to which it counts as
 * quick, in ms: much less than command-timeout.
 */
export const WINDOW_COMMANDS_FIRST = 16;
export const WINDOW_REPLY_BYTES = 16 * 1024 * 1024;
export const SHORT_REPLY_BYTES = 16 * 1024;
export const QUICK_REPLY_MS = 250;

/**
 * Replies that a client has not read, in bytes, past which its further commands wait. A client that writes a whole
 * pipeline before it reads (redis-py does) stays below it or is served from HELD_BYTES_MAX.
 */
export const OUTPUT_STALL_BYTES = 64 * 1024 * 1024;

/**
 * Memory of all clients together where `maxmemory-clients` says "no limit"; beyond it the server closes the clients
 * that hold most. It leaves room for the longest value. A small machine has less (config/memory-shares.ts). Bytes.
 */
export const CLIENTS_BYTES_DEFAULT = 1024 * 1024 * 1024;

/**
 * From this share of that memory on, each client may have fewer unread replies and fewer pending commands
 * (client-memory.ts). The byte limit is above what a socket buffers before it signals back-pressure.
 */
export const PRESSED_SHARE = 0.25;
export const PRESSED_OUTPUT_STALL_BYTES = 64 * 1024;
export const PRESSED_WINDOW_SHIFT = 4;

/**
 * Memory besides the bytes that clients send and get, measured: of a connection, of a command that is queued or under
 * way, and of each of its arguments.
 */
export const CLIENT_BYTES = 8 * 1024;
export const COMMAND_BYTES = 256;
export const ARGUMENT_BYTES = 96;

/** Unread output of a MONITOR client, past which it is closed: its output cannot wait. Bytes. */
export const MONITOR_OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Unparsed bytes that are read ahead while a session waits (blocked, paused, or over a bound above). Past it the
 * socket is not read, so TCP pushes back. Reading ahead is how the end of a blocked client is noticed.
 */
export const HELD_BYTES_MAX = 16 * 1024 * 1024;
/** The same while the session is only slowed down: enough for its next turn. */
export const PACED_BYTES_MAX = 32 * 1024;

/**
 * Reply bytes after which a session's next requests wait for the next tick. A request of nine bytes yields the 40 KB of
 * COMMAND, one of thirty a value of megabytes, and one chunk of input holds thousands of requests. A reply that this
 * node computes itself counts as at least ANSWER_BYTES_MIN, to account for its CPU time. The sessions of a tick
 * share the first limit, but each may use the second.
 */
export const TICK_ANSWER_BYTES = 1024 * 1024;
export const TICK_ANSWER_BYTES_MIN = 4 * 1024;
export const ANSWER_BYTES_MIN = 100;

/**
 * Past this size, collected replies are written before the end of the tick, so that large ones do not pile up. Bytes.
 */
export const EARLY_FLUSH_BYTES = 1024 * 1024;

/**
 * Unread reply bytes at which a connection is closed if `client-output-buffer-limit` says "no limit". Redis has no
 * ceiling there; Kahuna has one, because a node must not run out of memory.
 */
export const OUTPUT_CEILING_BYTES = 1024 * 1024 * 1024;

/** The same before AUTH: no honest client leaves that much unread (Redis 7.2.8 closes at 1 KiB). Bytes. */
export const OUTPUT_UNAUTHENTICATED_BYTES = 16 * 1024;

/** CLIENT LIST shows the peak of a reply buffer for this time (reply-buffer-peak-reset-time of Redis). Milliseconds. */
export const REPLY_PEAK_MS = 5000;

/** Commands in one MULTI. Each is one element of one Raft entry; far beyond what clients queue. */
export const MULTI_COMMANDS_MAX = 1_000_000;

/** Argument bytes in one MULTI: what one Raft entry may reasonably carry. */
export const MULTI_BYTES_MAX = 64 * 1024 * 1024;

/** Answers of session commands in one EXEC. Bytes. */
export const EXEC_ANSWER_BYTES_MAX = 64 * 1024 * 1024;

/** Keys that one connection may watch. */
export const WATCHED_KEYS_MAX = 100_000;

/** Subscriptions of one connection, and memory of each besides its name. Bytes. */
export const SUBSCRIPTIONS_MAX = 100_000;
export const SUBSCRIPTION_BYTES = 256;

/**
 * Patterns on one node with the same prefix up to the first wildcard: each message of such a channel is compared with
 * all of them.
 */
export const PATTERNS_ALIKE_MAX = 10_000;

/**
 * Keys that CLIENT TRACKING remembers where `tracking-table-max-keys` says "no limit" (a Map holds 16 million), their
 * memory in bytes, and how many of them a full table invalidates in one tick.
 */
export const TRACKED_KEYS_MAX = 10_000_000;
export const TRACKED_BYTES_MAX = 256 * 1024 * 1024;
export const TRACKING_INVALIDATIONS_PER_TICK = 10_000;
/**
 * Up to this many tracked keys, missed changes invalidate keys one by one; above it, all keys are invalidated at once.
 */
export const TRACKED_KEYS_LISTED_MAX = 10_000;

/**
 * Prefixes of one connection for CLIENT TRACKING BCAST, and their length: each changed key is looked up once for each
 * length.
 */
export const TRACKED_PREFIXES_MAX = 1_000;
export const TRACKED_PREFIX_BYTES_MAX = 1_024;

/** Commands are found by their exact spelling first; spellings remembered beyond the canonical ones. */
export const SPELLINGS_MAX = 4096;

/**
 * Arguments of one command that this node runs itself (CLIENT, COMMAND, SCRIPT EXISTS …): it handles them all in one
 * step, while all clients wait. WATCH has a bound of its own.
 */
export const SESSION_ARGUMENTS_MAX = 16 * 1024;

/**
 * Parameters of one CONFIG GET, each of which is compared with each setting, and their bytes. More than there are
 * settings.
 */
export const CONFIG_PARAMETERS_MAX = 1024;
export const CONFIG_PARAMETER_BYTES_MAX = 64 * 1024;

/** Bytes of CLIENT SETNAME and SETINFO values, which the server stores for the life of the connection. */
export const CLIENT_TEXT_BYTES_MAX = 1024;

/** Arguments and bytes of an argument that the slow log keeps (SLOWLOG_ENTRY_MAX_ARGC, _MAX_STRING of Redis). */
export const SLOWLOG_ARGUMENTS_MAX = 32;
export const SLOWLOG_ARGUMENT_BYTES_MAX = 128;

/** Bytes of a command that MONITOR shows: escaping them blocks the node for less than a millisecond. */
export const MONITOR_LINE_BYTES_MAX = 16 * 1024;

/**
 * Lines for MONITOR about the commands that a script calls in one slice, in bytes; further calls are counted in one
 * line.
 */
export const MONITOR_SCRIPT_BYTES_MAX = 1024 * 1024;

/** Distinct error prefixes that errorstats counts apart; further ones are counted together as OTHER. */
export const ERROR_PREFIXES_MAX = 128;

/** Entries of ACL LOG (acllog-max-len of Redis), and how far apart equal failures are still one entry. Milliseconds. */
export const ACL_LOG_ENTRIES_MAX = 10_000;

/** Bound of slowlog-max-len. */
export const SLOWLOG_ENTRIES_MAX = 100_000;
export const ACL_LOG_MERGE_MS = 60_000;
/** Length of a key or channel in ACL LOG. */
export const ACL_LOG_OBJECT_BYTES_MAX = 1_024;

/** Samples kept for each event of LATENCY HISTORY (LATENCY_TS_LEN of Redis). */
export const LATENCY_SAMPLES_MAX = 160;

/** DEBUG SLEEP blocks one session, never the node, and at most this long. Milliseconds. */
export const DEBUG_SLEEP_MS_MAX = 60_000;

/**
 * Time between two checks of idle clients and soft limits, and between two samples of operations per second.
 * Milliseconds.
 */
export const HOUSEKEEPING_INTERVAL_MS = 1000;

/** A connection that is being closed may take this long to read its last replies. Milliseconds. */
export const LINGER_MS = 5000;

/**
 * A refused client may read the reason for this time (ms), and this many clients at once; the server cuts off the
 * others.
 */
export const REFUSED_LINGER_MS = 1000;
export const REFUSED_MAX = 32;

/**
 * Time after which an interactive transaction is rolled back: the default, and the longest that BEGIN accepts.
 * Milliseconds.
 */
export const TRANSACTION_TIMEOUT_DEFAULT_MS = 10_000;
export const TRANSACTION_TIMEOUT_MAX_MS = 300_000;

/** Admin HTTP: request head in bytes, time for it to arrive in ms, connections at once. */
export const HTTP_HEAD_BYTES_MAX = 8 * 1024;
export const HTTP_HEAD_MS_MAX = 10_000;
export const HTTP_CONNECTIONS_MAX = 64;
/** Requests that the console works on at once. The other connections remain for health checks and metrics. */
export const HTTP_CONSOLE_REQUESTS_MAX = 32;

/** Commands that the slow log takes in one second. */
export const SLOWLOG_RECORDS_PER_SECOND_MAX = 200;
/** Time for which SENTINEL waits for an election, in ms: less than the timeout of common clients, which is 1 s. */
export const SENTINEL_ELECTION_WAIT_MS = 500;
/** Time for which a master may be missing before it is replaced, in ms. A link that was reset is back within it. */
export const SENTINEL_GRACE_MS = 200;
/** Time for which a master that leaves waits for the requests that it has begun, in ms. */
export const SENTINEL_SWITCHOVER_MS = 2_000;
/** Time between its last reply and the switch, in ms. A client that learns of the switch discards unread replies. */
export const SENTINEL_READ_REPLIES_MS = 200;
/** Time after the switch for which it still holds writes back, so that their clients can leave, in ms. */
export const SENTINEL_LEAVE_MS = 300;
/** Delay of `+switch-master` after the loss of the master, in ms: most clients reconnect by themselves in this time. */
export const SENTINEL_RECONNECT_MS = 500;
/** The same for ioredis, which needs the event only if its connection to the dead master has not closed. */
export const SENTINEL_IOREDIS_RECONNECT_MS = 10_000;
/** Time for which a drained node waits for a connection to become idle, in ms. One that is still busy stays. */
export const SENTINEL_DISCONNECT_MS = 10_000;
/** Interval at which a node with Sentinel clients notes that it runs, in ms. */
export const FREEZE_CHECK_MS = 200;
/** Minimum time after a freeze in which requests are read but not run, in ms, to see which connections have ended. */
export const THAW_MS = 100;

/** The id of KAHUNA.ONCE, and how long its record is kept. */
export const ONCE_ID_BYTES_MAX = 256;
export const ONCE_TTL_DEFAULT_MS = 10 * 60 * 1000;

/** Leases with KEEPALIVE, of one connection and of the node. Each costs five writes within its PX. */
export const KEPT_LEASES_OF_CLIENT_MAX = 1_000;
export const KEPT_LEASES_MAX = 20_000;
/** Their PX. A shorter one would not outlast an ordinary delay, and a day is well within the range of timers. */
export const KEPT_TTL_MS_MIN = 500;
export const KEPT_TTL_MS_MAX = 24 * 60 * 60 * 1000;
/** Bytes of their key or resource, and of their owner. */
export const KEPT_NAME_BYTES_MAX = 1024;
/** Idle time after which TCP checks whether their client still exists, in ms. It replaces `tcp-keepalive`. */
export const KEPT_PROBE_IDLE_MS = 5_000;
