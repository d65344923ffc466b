/**
 * The error texts that are general, that several folders need, or that no particular command raises. Every other text
 * is defined beside its command. The words are those of Redis 7.2 (checked against its source, and against a running
 * redis-server 7.0.15).
 *
 * Clients compare the first word, and some the whole text, so the texts change only when Redis's do.
 *
 * Constants are shared, immutable replies: returning one allocates nothing. Functions build a text from the client's
 * input; that part is cut as Redis cuts it, and the encoder replaces CR and LF.
 */
import { timestampFromMs } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import { ErrorReply, ReplyError } from './reply.ts';

/** Ends the command with an error reply: `fail(SYNTAX_ERROR)`. */
export function fail(reply: ErrorReply): never {
  throw new ReplyError(reply);
}

/** The result of `step`, or the error with which it fails. Hot paths catch by themselves, and save the closure. */
export function resultOrError<T>(step: () => T): T | ErrorReply {
  try {
    return step();
  } catch (thrown) {
    if (thrown instanceof ReplyError) return thrown.reply;
    throw thrown;
  }
}

const error = (text: string): ErrorReply => new ErrorReply(text);

// ---------------------------------------------------------------------------------------------------------------
// Arguments, common to all families (server.c createSharedObjects, object.c, t_string.c)

export const WRONG_TYPE = error('WRONGTYPE Operation against a key holding the wrong kind of value');
export const SYNTAX_ERROR = error('ERR syntax error');
export const NOT_AN_INTEGER = error('ERR value is not an integer or out of range');
export const NOT_A_FLOAT = error('ERR value is not a valid float');
export const MUST_BE_POSITIVE = error('ERR value is out of range, must be positive');
export const NO_SUCH_KEY = error('ERR no such key');
export const DB_OUT_OF_RANGE = error('ERR DB index is out of range');
export const INVALID_CURSOR = error('ERR invalid cursor');
export const INVALID_TIMEOUT = error('ERR timeout is not an integer or out of range');
export const NEGATIVE_TIMEOUT = error('ERR timeout is negative');
export const TIMEOUT_OUT_OF_RANGE = error('ERR timeout is out of range');

/** `value is out of range, value must between lowest and highest` (Redis's grammar). */
export const rangeError = (lowest: number | bigint, highest: number | bigint): ErrorReply =>
  error(`ERR value is out of range, value must between ${lowest} and ${highest}`);

/** `command` is the full name in any case: `GET`, `CONFIG|SET`. */
export const wrongArity = (command: string): ErrorReply =>
  error(`ERR wrong number of arguments for '${command.toLowerCase()}' command`);

/** `command` is the full name in any case: `SETEX`, `EXPIRE`. */
export const invalidExpireTime = (command: string): ErrorReply =>
  error(`ERR invalid expire time in '${command.toLowerCase()}' command`);

// ---------------------------------------------------------------------------------------------------------------
// Dispatch (server.c processCommand, commandCheckExistence)

const PREVIEW_LENGTH_MAX = 128;

/** `argv` is the whole request; strings are latin1. */
export function unknownCommand(argv: readonly Uint8Array[]): ErrorReply {
  let preview = '';
  for (let i = 1; i < argv.length && preview.length < PREVIEW_LENGTH_MAX; i++) {
    preview += `'${cutBytes(argv[i], PREVIEW_LENGTH_MAX - preview.length)}' `;
  }
  return error(`ERR unknown command '${cutBytes(argv[0], PREVIEW_LENGTH_MAX)}', with args beginning with: ${preview}`);
}

/** For a container command (`CONFIG`) with an unknown subcommand. */
export const unknownSubcommand = (container: string, subcommand: Uint8Array): ErrorReply =>
  error(`ERR unknown subcommand '${cutBytes(subcommand, PREVIEW_LENGTH_MAX)}'. Try ${container.toUpperCase()} HELP.`);

/** For commands that evaluate their subcommand themselves (`DEBUG`, `OBJECT` before 6.2 …). */
export const unknownSubcommandOrArity = (container: string, subcommand: Uint8Array): ErrorReply =>
  error(
    `ERR unknown subcommand or wrong number of arguments for '${cutBytes(subcommand, PREVIEW_LENGTH_MAX)}'. ` +
      `Try ${container.toUpperCase()} HELP.`,
  );

/** `missing` says which right. */
export const noPermission = (missing: string): ErrorReply => error(`NOPERM ${missing}`);

// ---------------------------------------------------------------------------------------------------------------
// State of the server and of the cluster. All except UNCERTAIN guarantee that the command was not applied and never
// will be.

export const LOADING = error('LOADING Redis is loading the dataset in memory');

/** Nothing was applied. `reason` explains it, and ends without a full stop. */
export const tryAgain = (reason: string): ErrorReply => error(`TRYAGAIN ${reason}`);
export const clusterDown = (reason: string): ErrorReply => error(`CLUSTERDOWN ${reason}`);

export const uncertain = (reason: string): ErrorReply => error(`UNCERTAIN ${reason}`);

// ---------------------------------------------------------------------------------------------------------------
// Values and options that several types have

export const INCREMENT_OVERFLOW = error('ERR increment or decrement would overflow');
export const INCREMENT_NAN = error('ERR increment would produce NaN or Infinity');
export const STRING_TOO_LONG = error('ERR string exceeds maximum allowed size (proto-max-bulk-len)');

export const LIMIT_NEGATIVE = error("ERR LIMIT can't be negative");

// ---------------------------------------------------------------------------------------------------------------
// Transactions (multi.c)

export const NOT_ALLOWED_IN_MULTI = error('ERR Command not allowed inside a transaction');
/** EXEC was refused as a whole because of the server's state; the cause keeps its own prefix. */
export const execAbortBecause = (cause: ErrorReply): ErrorReply =>
  error(`EXECABORT Transaction discarded because of: ${cause.text}`);

// ---------------------------------------------------------------------------------------------------------------
// Scripts (eval.c, script.c, script_lua.c). An error inside a script is followed by " script: <sha>, on
// @<chunk>:<line>."

export const NO_SCRIPT = error('NOSCRIPT No matching script. Please use EVAL.');
export const NOT_BUSY = error('NOTBUSY No scripts in execution right now.');
export const KEY_COUNT_TOO_BIG = error("ERR Number of keys can't be greater than number of args");
export const KEY_COUNT_NOT_POSITIVE = error('ERR numkeys should be greater than 0');
export const FUNCTION_NOT_FOUND = error('ERR Function not found');
/** Breakpoints would hold up all requests for the keys of the script. */
export const SCRIPT_DEBUG = error(
  'ERR SCRIPT DEBUG is not supported: a script that stops would hold up its partition; redis.log writes to the log',
);

// ---------------------------------------------------------------------------------------------------------------
// Blocked clients (networking.c)

export const UNBLOCKED = error('UNBLOCKED client unblocked via CLIENT UNBLOCK');

// ---------------------------------------------------------------------------------------------------------------
// Errors of Kahuna itself

/** For commands about all keys of a database, where the global lock cannot be taken for them. */
export const notAcrossPartitions = (): ErrorReply =>
  error(
    'ERR KEYS, SCAN, RANDOMKEY, DBSIZE, SWAPDB and FLUSH commands cannot be part of a KAHUNA.TX. Call them by themselves',
  );
export const allKeysTooLarge = (bytesMax: number): ErrorReply =>
  error(
    `ERR a transaction or script about all keys of several partitions may read ${bytesMax} bytes of keys and values; ` +
      'nothing was applied. Go through the keys with SCAN, in several requests',
  );
export const allKeysTooLong = (ms: number): ErrorReply =>
  error(
    `ERR a transaction or script about all keys of several partitions may take ${ms} ms; nothing was applied. ` +
      'Go through the keys with SCAN, in several requests, or raise command-timeout',
  );
/** For an invalid message of another node about a transaction. */
export const stepMalformed = (what: string): ErrorReply => error(`ERR a step of a transaction cannot be read: ${what}`);
/** A leader's answer to a request that needs a key of another partition; never sent to clients. */
export const WRONG_PARTITION = error('CROSSSLOT A key lies in another partition; nothing was applied');
/** A leader's answer to the later requests of that pipeline; never sent to clients. */
export const PIPELINE_STOPPED = error('TRYAGAIN an earlier request needs another partition');
export const transactionTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR a transaction over several partitions may write at most ${bytesMax} bytes; nothing was applied`);
/** For a request that discovers keys one by one where it cannot be suspended. */
export const tooManyRestarts = (restartsMax: number): ErrorReply =>
  error(
    `ERR a request over several partitions may restart ${restartsMax} times to fetch keys; nothing was applied. ` +
      'Declare its keys, or give them the same hash tag',
  );
export const fetchingTooSlow = (limitMs: number): ErrorReply =>
  error(
    `ERR a request over several partitions may fetch data for ${limitMs} ms; nothing was applied. ` +
      'Give its keys the same hash tag',
  );
export const discoveredKeysTooLarge = (bytesMax: number): ErrorReply =>
  error(
    `ERR a script over several partitions may read ${bytesMax} bytes of keys that it does not declare; ` +
      'nothing was applied. Give its keys the same hash tag',
  );
/** For a command that needs elements of collections which lie in other partitions than its other keys. */
export const remoteCollectionTooLarge = (bytesMax: number): ErrorReply =>
  error(
    `ERR a request may use large collections of several partitions that take ${bytesMax} bytes of memory; ` +
      'nothing was applied. Give its keys the same hash tag',
  );
export const loadTooLarge = (bytesMax: number): ErrorReply =>
  error(
    `ERR the request needs more than ${bytesMax} bytes of the leader's memory; ` +
      'read in parts, for example with SCAN, HSCAN or LRANGE',
  );
export const heldWritesTooLarge = (bytesMax: number): ErrorReply =>
  error(
    `ERR the writes of a request over several partitions may take ${bytesMax} bytes of memory, ` +
      'including those that it overwrites; nothing was applied',
  );
export const changesTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR a request may change one key of any length, or several that take ${bytesMax} bytes; nothing was applied`);
export const answerTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR the answer would take more than ${bytesMax} bytes, ask for less at once; nothing was applied`);
/** A command failed because of a bug. Its changes were undone, and the cause is in the node's log. */
export const INTERNAL_ERROR = error('ERR internal error; nothing was applied. See the log of the node for the cause');
export const CROSS_CLASS = error('CROSSCLASS A request cannot use both durable and ephemeral data');
export const DISK_LOW = error(
  "OOM command not allowed when free disk space < 'disk-reserve'; nothing was applied. Delete keys or add disk space.",
);
export const notEphemeral = (what: string): ErrorReply => error(`ERR ${what} does not work with ephemeral data`);
export const TRANSACTION_READ_ONLY = error('ERR A READONLY transaction changes nothing');
export const conflict = (reason: string): ErrorReply => error(`CONFLICT ${reason}`);

// ---------------------------------------------------------------------------------------------------------------
// The past of keys

/** `oldest` is the oldest timestamp that can be read. */
export const historyGone = (timestamp: number, oldest: number): ErrorReply =>
  error(
    `HISTORYGONE ${timestamp} is before the oldest retained timestamp, ${oldest}; keep more with CONFIG SET ` +
      'version-retention, or take a KAHUNA.HOLD beforehand',
  );
export const databaseSwapped = (database: number, at: number): ErrorReply =>
  error(`HISTORYGONE database ${database} was swapped with another one at ${at}; read it again, and resume from there`);
export const NO_HISTORY = error('ERR no history is kept: use CONFIG SET version-retention');
export const futureTimestamp = (aheadMs: number): ErrorReply =>
  error(`ERR the timestamp is ${aheadMs} ms ahead of the cluster's time; KAHUNA.TIME returns the latest readable one`);
export const TIMESTAMP_NOT_OVER = error(
  'ERR ASOF asks for a timestamp that is not before the changes of this transaction',
);
export const BAD_TIMESTAMP = error(
  'ERR a timestamp or revision must be an integer of at least 1, as KAHUNA.TIME returns',
);
export const badHistoryCount = (most: number): ErrorReply => error(`ERR COUNT must be 1 to ${most}`);
export const AS_OF_READ_ONLY = error(
  'ERR this connection reads at a past timestamp and cannot write; KAHUNA.ASOF OFF returns to the present',
);
export const AS_OF_NAMED = error(
  'ERR KAHUNA.GET with REVISION or ASOF, KAHUNA.HISTORY and KAHUNA.SCAN with ASOF choose their own timestamps; KAHUNA.ASOF OFF first',
);
export const AS_OF_BUSY = error('ERR KAHUNA.ASOF inside MULTI or KAHUNA.TX, or with watched keys; end that first');
export const AS_OF_CHOSEN = error('ERR this connection reads at a past timestamp; KAHUNA.ASOF OFF first');

// ---------------------------------------------------------------------------------------------------------------

/** A generic error; `text` without prefix. */
export const genericError = (text: string): ErrorReply => error(`ERR ${text}`);

/** The text as Redis shows it in an error or a status: its `%s` stops at the first NUL. */
export function cString(text: string): string {
  const end = text.indexOf('\0');
  return end === -1 ? text : text.slice(0, end);
}

/** Like `%.*s`: at most `length` bytes, up to the first NUL. */
function cutBytes(bytes: Uint8Array | undefined, length: number): string {
  if (bytes === undefined) return '';
  const cut = bytes.byteLength > length ? bytes.subarray(0, length) : bytes;
  return cString(Buffer.from(cut.buffer, cut.byteOffset, cut.byteLength).toString('latin1'));
}

export function mustNotBeFuture(at: Timestamp, now: Timestamp): void {
  if (at > now) fail(futureTimestamp(Math.ceil((at - now) / timestampFromMs(1))));
}
