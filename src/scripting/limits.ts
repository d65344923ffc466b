/** Limits of scripts, with unit and reason. */

/** Default heap size of one Lua engine, in bytes: beyond it the script is aborted and the engine replaced. */
export const MEMORY_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Memory of the engine before Lua has allocated anything: its C stack (4 MiB) and static data. Not part of the limit.
 */
export const ENGINE_BYTES = 5 * 1024 * 1024;
/** Default time limit of one script, in ms: it runs on the thread that serves everything else. */
export const TIME_LIMIT_MS = 5_000;
/** Time in ms in which a library must register its functions, as in Redis. */
export const LOAD_MS_MAX = 500;
/** Default limit of instructions in one script; it also ends scripts where the clock stands still (simulation). */
export const INSTRUCTIONS_MAX = 2_000_000_000;
/** Instructions between two checks of the clock and the heap. */
export const INSTRUCTIONS_PER_CHECK = 1_000;
/** Copying or passing over this many bytes counts as one instruction, or as one step of a pattern. */
export const BYTES_PER_UNIT = 16;
/** An engine whose memory has grown beyond this is replaced after the run, because WebAssembly memory never shrinks. */
export const RETAINED_BYTES_MAX = 40 * 1024 * 1024;
/**
 * Memory that is allocated but never used, so that the garbage of small scripts is collected only once per two
 * megabytes.
 */
export const BALLAST_BYTES = 2 * 1024 * 1024;

/** Compiled scripts that one engine keeps; the least recently used one is dropped first. */
export const COMPILED_SCRIPTS_MAX = 2_000;
/** Total size of their sources, in bytes. */
export const COMPILED_BYTES_MAX = 4 * 1024 * 1024;
/** Maximum size of one script's source, in bytes. */
export const SCRIPT_BYTES_MAX = 8 * 1024 * 1024;

/** Buffer in WebAssembly memory for passing strings, in bytes; longer strings get memory of their own. */
export const SCRATCH_BYTES = 64 * 1024;

/** Maximum nesting of tables in a reply. */
export const REPLY_DEPTH_MAX = 500;
/** Maximum number of elements in one reply, over all levels. */
export const REPLY_ELEMENTS_MAX = 4_000_000;

/** If a pattern may need more steps than this, by estimate, it is run by our own matcher, which counts them. */
export const NATIVE_PATTERN_STEPS_MAX = 20_000_000;
/** If a plain search may need more comparisons than this, by estimate, it is done by a linear algorithm. */
export const NATIVE_SEARCH_STEPS_MAX = 1_000_000_000;
/** If table.sort may need more steps than this, by estimate, it gets a comparison function that counts them. */
export const NATIVE_SORT_STEPS_MAX = 20_000_000;
/** Nesting of pattern items in our own matcher. */
export const PATTERN_DEPTH_MAX = 200;

/** A line of redis.log is cut to this length, as in Redis (LOG_MAX_LEN). */
export const LOG_LINE_BYTES_MAX = 1024;

/** Modules that cjson.new may create within one run. */
export const CJSON_MODULES_MAX = 1_000;
