/**
 * All error texts for clients, each defined once. The words are those of Redis 7.2 (checked against src/server.c,
 * src/networking.c, src/config.c and the files of the command groups, and against a running redis-server 7.0.15).
 * Clients compare the first word, and some the whole text, so the texts change only when Redis's do.
 *
 * Constants are shared, immutable replies: returning one allocates nothing. Functions build a text from the client's
 * input; that part is cut as Redis cuts it, and the encoder replaces CR and LF.
 */
import { ErrorReply, ReplyError } from './reply.ts';

/** Ends the command with an error reply: `fail(SYNTAX_ERROR)`. */
export function fail(reply: ErrorReply): never {
  throw new ReplyError(reply);
}

const error = (text: string): ErrorReply => new ErrorReply(text);

// ---------------------------------------------------------------------------------------------------------------
// Arguments, common to all families (server.c createSharedObjects, object.c, t_string.c)

export const WRONG_TYPE = error('WRONGTYPE Operation against a key holding the wrong kind of value');
export const SYNTAX_ERROR = error('ERR syntax error');
export const NOT_AN_INTEGER = error('ERR value is not an integer or out of range');
export const NOT_A_FLOAT = error('ERR value is not a valid float');
export const MUST_BE_POSITIVE = error('ERR value is out of range, must be positive');
export const COUNT_NEGATIVE = error("ERR COUNT can't be negative");
export const MAXLEN_NEGATIVE = error("ERR MAXLEN can't be negative");
export const RANK_ZERO = error(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from " +
    'the end of the list',
);
export const INDEX_OUT_OF_RANGE = error('ERR index out of range');
export const NO_SUCH_KEY = error('ERR no such key');
export const SAME_OBJECT = error('ERR source and destination objects are the same');
export const DB_OUT_OF_RANGE = error('ERR DB index is out of range');
export const INVALID_FIRST_DB = error('ERR invalid first DB index');
export const INVALID_SECOND_DB = error('ERR invalid second DB index');
export const INVALID_CURSOR = error('ERR invalid cursor');
export const INVALID_TIMEOUT = error('ERR timeout is not an integer or out of range');
export const INVALID_FLOAT_TIMEOUT = error('ERR timeout is not a float or out of range');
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

export const unsupportedOption = (option: string): ErrorReply => error(`ERR Unsupported option ${cString(option)}`);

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

export const NO_AUTH = error('NOAUTH Authentication required.');
export const WRONG_PASS = error('WRONGPASS invalid username-password pair or user is disabled.');
/** `missing` says which right. */
export const noPermission = (missing: string): ErrorReply => error(`NOPERM ${missing}`);
export const scriptDenied = (missing: string): ErrorReply => error(`ERR ACL failure in script: ${missing}`);
const MISSING_IN_EXEC = {
  command: 'no permission to execute the command or subcommand',
  key: 'no permission to touch the specified keys',
  channel: 'no permission to access one of the channels used as arguments',
} as const;
export const rulesChanged = (missing: keyof typeof MISSING_IN_EXEC): ErrorReply =>
  error(
    'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. ' +
      `This command is no longer allowed for the following reason: ${MISSING_IN_EXEC[missing]}`,
  );
export const SORT_BY_DENIED = error('ERR BY option of SORT denied due to insufficient ACL permissions.');
export const SORT_GET_DENIED = error('ERR GET option of SORT denied due to insufficient ACL permissions.');
export const FUNCTIONS_BUSY = error('ERR other clients are changing functions; try again');
export const USERS_BUSY = error('ERR other clients are changing users; try again');
export const AUTH_WITHOUT_PASSWORD = error(
  'ERR AUTH <password> called without any password configured for the default user. ' +
    'Are you sure your configuration is correct?',
);
export const NO_PROTO = error('NOPROTO unsupported protocol version');
export const PROTO_NOT_AN_INTEGER = error('ERR Protocol version is not an integer or out of range');
export const HELLO_NOAUTH = error(
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> ' +
    'option can be used to authenticate the client and select the RESP protocol version at the same time',
);
export const helloSyntax = (option: string): ErrorReply =>
  error(`ERR Syntax error in HELLO option '${cString(option)}'`);

export const MAX_CLIENTS_REACHED = error('ERR max number of clients reached');
/** Clients recognize a full server by the first words. */
export const MAX_USER_CLIENTS_REACHED = error('ERR max number of clients reached for this user');
export const CERTIFICATE_REFUSED = error('DENIED the client certificate is missing, expired or not trusted');
export const PROTECTED_MODE = error(
  'DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the ' +
    'default user. In this mode connections are only accepted from the loopback interface. If you want to connect ' +
    'from external computers to Redis you may adopt one of the following solutions: 1) Just disable protected mode ' +
    "sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the " +
    'same host the server is running, however MAKE SURE Redis is not publicly accessible from internet if you do ' +
    'so. Use CONFIG REWRITE to make this change permanent. 2) Alternatively you can just disable the protected mode ' +
    "by editing the Redis configuration file, and setting the protected mode option to 'no', and then restarting " +
    "the server. 3) If you started the server manually just for testing, restart it with the '--protected-mode no' " +
    'option. 4) Set up an authentication password for the default user. NOTE: You only need to do one of the above ' +
    'things in order for the server to start accepting connections from the outside.',
);

/** For a client with subscriptions in RESP2 (server.c processCommand). `command` is the full name in any case. */
export const onlySubscribeAllowed = (command: string): ErrorReply =>
  error(
    `ERR Can't execute '${command.toLowerCase()}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET ` +
      'are allowed in this context',
  );

// ---------------------------------------------------------------------------------------------------------------
// State of the server and of the cluster. All except UNCERTAIN guarantee that the command was not applied and never
// will be.

export const OOM = error("OOM command not allowed when used memory > 'maxmemory'.");
export const LOADING = error('LOADING Redis is loading the dataset in memory');
export const BUSY_SCRIPT = error(
  'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.',
);
export const CLUSTER_DISABLED = error('ERR This instance has cluster support disabled');

/** The cluster would lose its quorum through the change. */
export const noQuorum = (reason: string): ErrorReply => error(`NOQUORUM ${reason}`);
export const REQUEST_TOO_LARGE = error("ERR request too large (a name is too long for 'election-timeout')");

/** Nothing was applied. `reason` explains it, and ends without a full stop. */
export const tryAgain = (reason: string): ErrorReply => error(`TRYAGAIN ${reason}`);
export const clusterDown = (reason: string): ErrorReply => error(`CLUSTERDOWN ${reason}`);

export const uncertain = (reason: string): ErrorReply => error(`UNCERTAIN ${reason}`);

// ---------------------------------------------------------------------------------------------------------------
// Strings and bitmaps (t_string.c, bitops.c)

export const INCREMENT_OVERFLOW = error('ERR increment or decrement would overflow');
export const DECREMENT_OVERFLOW = error('ERR decrement would overflow');
export const INCREMENT_NAN = error('ERR increment would produce NaN or Infinity');
export const NAN_OR_INFINITY = error('ERR value is NaN or Infinity');
export const OUT_OF_RANGE = error('ERR value is out of range');
export const STRING_TOO_LONG = error('ERR string exceeds maximum allowed size (proto-max-bulk-len)');
export const OFFSET_OUT_OF_RANGE = error('ERR offset is out of range');
export const BIT_OFFSET_OUT_OF_RANGE = error('ERR bit offset is not an integer or out of range');
export const BIT_OUT_OF_RANGE = error('ERR bit is not an integer or out of range');
export const BIT_ARGUMENT = error('ERR The bit argument must be 1 or 0.');
export const BITOP_NOT_SINGLE = error('ERR BITOP NOT must be called with a single source key.');
export const BITFIELD_TYPE = error(
  'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
);
export const BITFIELD_OVERFLOW_TYPE = error('ERR Invalid OVERFLOW type specified');
export const BITFIELD_READ_ONLY = error('ERR BITFIELD_RO only supports the GET subcommand');
export const LCS_LEN_AND_IDX = error('ERR If you want both the length and indexes, please just use IDX.');
export const LCS_NOT_STRINGS = error('ERR The specified keys must contain string values');
export const LCS_TOO_BIG = error('ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len');
export const LBOUND_ABOVE_UBOUND = error("ERR LBOUND can't be greater than UBOUND");
export const ENX_ALONE = error('ERR ENX flag requires an expiration');
export const BAD_DIGEST = error('ERR must be exactly 16 hexadecimal characters');
export const BAD_CONDITION = error('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
export const CONDITION_NEEDS_STRING = error('ERR Key should be of string type if conditions are specified');
export const BAD_KEY_COUNT = error('ERR invalid numkeys value');
export const BAD_PAIR_COUNT = error('ERR wrong number of key-value pairs');
/** INCREX: `name` is Increment, LBOUND or UBOUND. */
export const notAnInteger = (name: string): ErrorReply => error(`ERR ${name} is not an integer or out of range`);
export const notAFloat = (name: string): ErrorReply => error(`ERR ${name} is not a valid float`);

// ---------------------------------------------------------------------------------------------------------------
// Hashes (t_hash.c)

export const HASH_NOT_AN_INTEGER = error('ERR hash value is not an integer');
export const HASH_NOT_A_FLOAT = error('ERR hash value is not a float');

// ---------------------------------------------------------------------------------------------------------------
// Fields that expire (t_hash.c, Redis 8.8)

export const NEGATIVE_EXPIRE_TIME = error('ERR invalid expire time, must be >= 0');
export const MISSING_EXPIRE_TIME = error('ERR missing expire time');
export const FIELDS_MISPLACED = error('ERR Mandatory argument FIELDS is missing or not at the right position');
export const FIELDS_MISSING = error('ERR missing FIELDS argument');
export const FIELDS_TWICE = error('ERR FIELDS keyword specified multiple times');
export const FIELDS_INCOMPLETE = error('ERR FIELDS requires at least numfields and one field argument');
export const FIELD_COUNT_NOT_POSITIVE = error('ERR Number of fields must be a positive integer');
export const FIELD_COUNT_NOT_GREATER = error('ERR Parameter `numFields` should be greater than 0');
export const FIELD_COUNT_INVALID = error('ERR invalid number of fields');
export const FIELD_COUNT_MISMATCH = error('ERR The `numfields` parameter must match the number of arguments');
export const TOO_FEW_FIELDS = error('ERR wrong number of arguments');
export const CONDITIONS_CONFLICT = error('ERR Multiple condition flags specified');
export const FXX_FNX_CONFLICT = error('ERR Only one of FXX or FNX arguments can be specified');
/** `last`: PERSIST or KEEPTTL. */
export const expirationsConflict = (last: string): ErrorReply =>
  error(`ERR Only one of EX, PX, EXAT, PXAT or ${last} arguments can be specified`);
export const unknownArgument = (argument: string): ErrorReply => error(`ERR unknown argument: ${cString(argument)}`);

// ---------------------------------------------------------------------------------------------------------------
// Sets (t_set.c)

export const LIMIT_NEGATIVE = error("ERR LIMIT can't be negative");

// ---------------------------------------------------------------------------------------------------------------
// Sorted sets (t_zset.c)

export const ZADD_NX_CONFLICT = error('ERR XX and NX options at the same time are not compatible');
export const ZADD_GT_LT_CONFLICT = error('ERR GT, LT, and/or NX options at the same time are not compatible');
export const ZADD_INCR_ALONE = error('ERR INCR option supports a single increment-element pair');
export const SCORE_NAN = error('ERR resulting score is not a number (NaN)');
export const BAD_SCORE_RANGE = error('ERR min or max is not a float');
export const BAD_LEX_RANGE = error('ERR min or max not valid string range item');
export const LIMIT_BY_RANK = error(
  'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
);
export const SCORES_BY_LEX = error('ERR syntax error, WITHSCORES not supported in combination with BYLEX');
export const WEIGHT_NOT_A_FLOAT = error('ERR weight value is not a float');
export const COUNT_NOT_POSITIVE = error('ERR count should be greater than 0');
export const noInputKeys = (command: string): ErrorReply =>
  error(`ERR at least 1 input key is needed for '${command.toLowerCase()}' command`);

// ---------------------------------------------------------------------------------------------------------------
// Streams (t_stream.c)

export const BAD_STREAM_ID = error('ERR Invalid stream ID specified as stream command argument');
export const STREAM_ID_ZERO = error('ERR The ID specified in XADD must be greater than 0-0');
export const STREAM_ID_SMALL = error(
  'ERR The ID specified in XADD is equal or smaller than the target stream top item',
);
export const STREAM_IDS_EXHAUSTED = error(
  'ERR The stream has exhausted the last possible ID, unable to add more items',
);
export const BAD_INTERVAL_START = error('ERR invalid start ID for the interval');
export const BAD_INTERVAL_END = error('ERR invalid end ID for the interval');
export const TWO_TRIM_STRATEGIES = error(
  'ERR syntax error, MAXLEN and MINID options at the same time are not compatible',
);
export const LIMIT_WITHOUT_STRATEGY = error(
  'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy',
);
export const LIMIT_WITHOUT_TILDE = error('ERR syntax error, LIMIT cannot be used without the special ~ option');
export const NO_TRIM_STRATEGY = error('ERR syntax error, XTRIM must be called with a trimming strategy');
/** `name` is MAXLEN or LIMIT. */
export const negativeTrim = (name: string): ErrorReply => error(`ERR The ${name} argument must be >= 0.`);
export const ENTRIES_ADDED_NEGATIVE = error('ERR entries_added must be positive');
export const ENTRIES_ADDED_SMALL = error(
  'ERR The entries_added specified in XSETID is smaller than the target stream length',
);
/** `what`: the id of the stream, or the other argument of the command, that it was compared with. */
export const lastIdSmall = (what: string): ErrorReply =>
  error(`ERR The ID specified in XSETID is smaller than ${what}`);
/** `command` in lower case; `special` is the id that is not a number. */
export const unbalancedStreams = (command: string, special: string): ErrorReply =>
  error(`ERR Unbalanced '${command}' list of streams: for each stream key an ID or '${special}' must be specified.`);
/** `option` is GROUP, NOACK or CLAIM. */
export const onlyForGroups = (option: string): ErrorReply =>
  error(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
export const GROUP_MISSING = error('ERR Missing GROUP option for XREADGROUP');
export const meaninglessInGroup = (id: '$' | '+'): ErrorReply =>
  error(
    `ERR The ${id} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
      `specifying a proper ID, or use the > ID to get new messages. The ${id} ID would just return an empty result set.`,
  );
export const NEW_WITHOUT_GROUP = error(
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
);
export const noGroup = (key: string, group: string, where = ''): ErrorReply =>
  error(`NOGROUP No such key '${cString(key)}' or consumer group '${cString(group)}'${where}`);
export const noGroupOf = (group: string, key: string): ErrorReply =>
  error(`NOGROUP No such consumer group '${cString(group)}' for key name '${cString(key)}'`);
export const GROUP_EXISTS = error('BUSYGROUP Consumer Group name already exists');
export const GROUP_NEEDS_KEY = error(
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option ' +
    'to create an empty stream automatically.',
);
export const BAD_ENTRIES_READ = error('ERR value for ENTRIESREAD must be positive or -1');
/** `name`: min-idle-time, or an option and the word option. */
export const badClaimArgument = (name: string, command: string): ErrorReply =>
  error(`ERR Invalid ${name} argument for ${command}`);
export const unknownClaimOption = (option: string): ErrorReply =>
  error(`ERR Unrecognized XCLAIM option '${cString(option)}'`);
export const CLAIM_COUNT = error('ERR COUNT must be > 0');

// ---------------------------------------------------------------------------------------------------------------
// HyperLogLogs (hyperloglog.c)

export const NOT_A_HYPERLOGLOG = error('WRONGTYPE Key is not a valid HyperLogLog string value.');
export const CORRUPT_HYPERLOGLOG = error('INVALIDOBJ Corrupted HLL object detected');

// ---------------------------------------------------------------------------------------------------------------
// Geo (geo.c)

/** As C's `%f` prints the numbers. */
export function invalidPosition(longitude: number, latitude: number): ErrorReply {
  const shown = (degrees: number): string => {
    if (!Number.isFinite(degrees)) return degrees > 0 ? 'inf' : '-inf';
    return Math.abs(degrees) < 1e21 ? degrees.toFixed(6) : `${BigInt(degrees)}.000000`;
  };
  return error(`ERR invalid longitude,latitude pair ${shown(longitude)},${shown(latitude)}`);
}
export const UNSUPPORTED_UNIT = error('ERR unsupported unit provided. please use M, KM, FT, MI');
export const UNKNOWN_MEMBER = error('ERR could not decode requested zset member');
export const RADIUS_NOT_A_NUMBER = error('ERR need numeric radius');
export const RADIUS_NEGATIVE = error('ERR radius cannot be negative');
export const WIDTH_NOT_A_NUMBER = error('ERR need numeric width');
export const HEIGHT_NOT_A_NUMBER = error('ERR need numeric height');
export const BOX_NEGATIVE = error('ERR height or width cannot be negative');
export const GEO_COUNT_NOT_POSITIVE = error('ERR COUNT must be > 0');
export const ANY_WITHOUT_COUNT = error('ERR the ANY argument requires COUNT argument');
export const storesNoDetails = (option: string): ErrorReply =>
  error(`ERR ${option} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
/** `command` as the client wrote it. */
export const noSearchCenter = (command: string): ErrorReply =>
  error(`ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${cString(command)}`);
export const noSearchArea = (command: string): ErrorReply =>
  error(`ERR exactly one of BYRADIUS and BYBOX can be specified for ${cString(command)}`);

// ---------------------------------------------------------------------------------------------------------------
// Generic keys and expiry (db.c, expire.c, object.c)

export const EXPIRE_NX_CONFLICT = error('ERR NX and XX, GT or LT options at the same time are not compatible');
export const EXPIRE_GT_LT_CONFLICT = error('ERR GT and LT options at the same time are not compatible');
export const BUSY_KEY = error('BUSYKEY Target key name already exists.');
export const INVALID_TTL = error('ERR Invalid TTL value, must be >= 0');
export const UNSORTABLE = error("ERR One or more scores can't be converted into double");
export const INVALID_IDLETIME = error('ERR Invalid IDLETIME value, must be >= 0');
export const INVALID_FREQ = error('ERR Invalid FREQ value, must be >= 0 and <= 255');
export const BAD_DUMP = error('ERR DUMP payload version or checksum are wrong');
/** It begins with Redis's text, by which tools recognize that they must copy in another way. */
export const newerDump = (version: number, advice: string): ErrorReply =>
  error(`${BAD_DUMP.text}: RDB version ${version} is newer than those of Redis 8.8 and Valkey 9.1; ${advice}`);
export const BAD_DUMPED_VALUE = error('ERR Bad data format');

// ---------------------------------------------------------------------------------------------------------------
// Transactions (multi.c)

export const MULTI_NESTED = error('ERR MULTI calls can not be nested');
export const EXEC_WITHOUT_MULTI = error('ERR EXEC without MULTI');
export const DISCARD_WITHOUT_MULTI = error('ERR DISCARD without MULTI');
export const WATCH_INSIDE_MULTI = error('ERR WATCH inside MULTI is not allowed');
export const NOT_ALLOWED_IN_MULTI = error('ERR Command not allowed inside a transaction');
export const EXEC_ABORT = error('EXECABORT Transaction discarded because of previous errors.');
/** EXEC was refused as a whole because of the server's state; the cause keeps its own prefix. */
export const execAbortBecause = (cause: ErrorReply): ErrorReply =>
  error(`EXECABORT Transaction discarded because of: ${cause.text}`);

// ---------------------------------------------------------------------------------------------------------------
// Scripts (eval.c, script.c, script_lua.c). An error inside a script is followed by " script: <sha>, on
// @<chunk>:<line>."

export const NO_SCRIPT = error('NOSCRIPT No matching script. Please use EVAL.');
export const NOT_BUSY = error('NOTBUSY No scripts in execution right now.');
export const UNKILLABLE = error(
  'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script ' +
    'termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.',
);
export const KEY_COUNT_NEGATIVE = error("ERR Number of keys can't be negative");
export const KEY_COUNT_TOO_BIG = error("ERR Number of keys can't be greater than number of args");
export const KEY_COUNT_NOT_POSITIVE = error('ERR numkeys should be greater than 0');
export const FUNCTION_NOT_FOUND = error('ERR Function not found');
/** Breakpoints would hold up all requests for the keys of the script. */
export const SCRIPT_DEBUG = error(
  'ERR SCRIPT DEBUG is not supported: a script that stops would hold up its partition; redis.log writes to the log',
);
export const SCRIPT_FLUSH_OPTION = error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
export const SCRIPT_NOT_ALLOWED = error('ERR This Redis command is not allowed from script');
export const SCRIPT_READ_ONLY = error('ERR Write commands are not allowed from read-only scripts.');
export const SCRIPT_UNKNOWN_COMMAND = error('ERR Unknown Redis command called from script');
export const SCRIPT_WRONG_ARITY = error('ERR Wrong number of args calling Redis command from script');
export const SCRIPT_NO_ARGUMENTS = error('ERR Please specify at least one argument for this redis lib call');
export const SCRIPT_ARGUMENT_TYPE = error('ERR Lua redis lib command arguments must be strings or integers');
/** Several scripts of one EXEC. */
export const BUSY_FUNCTION = error(
  'BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.',
);
export const FUNCTION_KEY_COUNT = error('ERR Bad number of keys provided');
export const SCRIPT_LEFT = error(
  'TRYAGAIN the node gave up the leadership of its partition while the script ran longer than lua-time-limit; nothing was applied',
);
export const SCRIPT_KILLED = error('ERR Script killed by user with SCRIPT KILL...');

// ---------------------------------------------------------------------------------------------------------------
// CLIENT, COMMAND, CONFIG, SLOWLOG, CLUSTER (networking.c, config.c, slowlog.c)

export const CLIENT_NAME_INVALID = error('ERR Client names cannot contain spaces, newlines or special characters.');
/** `attribute` is lib-name or lib-ver. */
export const clientAttributeInvalid = (attribute: string): ErrorReply =>
  error(`ERR ${attribute} cannot contain spaces, newlines or special characters.`);
export const clientAttributeUnknown = (attribute: string): ErrorReply =>
  error(`ERR Unrecognized option '${cString(attribute)}'`);
export const NO_SUCH_CLIENT = error('ERR No such client');
export const INVALID_CLIENT_ID = error('ERR Invalid client ID');
export const CLIENT_ID_NOT_POSITIVE = error('ERR client-id should be greater than 0');
export const unknownClientType = (type: string): ErrorReply => error(`ERR Unknown client type '${cString(type)}'`);
export const noSuchUser = (user: string): ErrorReply => error(`ERR No such user '${cString(user)}'`);
export const CLIENT_PAUSE_MODE = error('ERR CLIENT PAUSE mode must be WRITE or ALL');
export const CLIENT_UNBLOCK_REASON = error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
export const UNBLOCKED = error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
export const CLIENT_CACHING_NOT_TRACKING = error(
  'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
);
export const TRACKING_REDIRECT_TWICE = error('ERR A client can only redirect to a single other client');
export const TRACKING_REDIRECT_UNKNOWN = error('ERR The client ID you want redirect to does not exist');
export const TRACKING_PREFIX_WITHOUT_BCAST = error('ERR PREFIX option requires BCAST mode to be enabled');
export const TRACKING_BCAST_OPT = error('ERR OPTIN and OPTOUT are not compatible with BCAST');
export const TRACKING_OPTIN_AND_OPTOUT = error("ERR You can't specify both OPTIN mode and OPTOUT mode");
export const TRACKING_SWITCHES_BCAST = error(
  "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.",
);
export const TRACKING_SWITCHES_OPT = error(
  "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.",
);
export const CACHING_YES_WITHOUT_OPTIN = error(
  'ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.',
);
export const CACHING_NO_WITHOUT_OPTOUT = error(
  'ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.',
);
export const trackingPrefixOverlaps = (prefix: string, other: string, isProvided: boolean): ErrorReply =>
  error(
    `ERR Prefix '${cString(prefix)}' overlaps with ${isProvided ? 'another provided' : 'an existing'} prefix '${cString(other)}'. ` +
      'Prefixes for a single client must not overlap.',
  );

export const COMMAND_INVALID = error('ERR Invalid command specified');
export const COMMAND_ARITY_INVALID = error('ERR Invalid number of arguments specified for command');
export const COMMAND_ARGUMENTS_INVALID = error('ERR Invalid arguments specified for command');
export const COMMAND_NO_KEYS = error('ERR The command has no key arguments');

export const configUnknown = (name: string): ErrorReply =>
  error(`ERR Unknown option or number of arguments for CONFIG SET - '${cString(name)}'`);
export const configSetFailed = (name: string, reason: string): ErrorReply =>
  error(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`);
export const CONFIG_NO_FILE = error('ERR The server is running without a config file');
export const configRewriteFailed = (reason: string): ErrorReply => error(`ERR Rewriting config file: ${reason}`);

export const SLOWLOG_COUNT = error('ERR count should be greater than or equal to -1');

// ---------------------------------------------------------------------------------------------------------------
// Errors of Kahuna itself

/** For commands about all keys of a database, where the global lock cannot be taken for them. */
export const notAcrossPartitions = (): ErrorReply =>
  error(
    'ERR KEYS, SCAN, RANDOMKEY, DBSIZE, SWAPDB and FLUSH commands cannot be part of a KAHUNA.TX, nor of a transaction or script over ' +
      'several partitions while a node runs an earlier build. Call them by themselves',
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
/** For a transaction across partitions. */
export const clockAhead = (aheadMs: number): ErrorReply =>
  error(
    `MISCONF the clocks of two partitions are ${aheadMs} ms apart; nothing was applied. Synchronize the clocks of the nodes`,
  );
export const SCRIPTS_FULL = error('OOM the cluster has reached its limit of stored scripts; SCRIPT FLUSH removes them');
/** For an invalid message of another node about a transaction. */
export const stepMalformed = (what: string): ErrorReply => error(`ERR a step of a transaction cannot be read: ${what}`);
/** A leader's answer to a request that needs a key of another partition; never sent to clients. */
export const WRONG_PARTITION = error('CROSSSLOT A key lies in another partition; nothing was applied');
export const transactionTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR a transaction over several partitions may write at most ${bytesMax} bytes; nothing was applied`);
/** For a request that discovers keys one by one where it cannot be suspended. */
export const tooManyRestarts = (restartsMax: number): ErrorReply =>
  error(
    `ERR a request over several partitions may restart ${restartsMax} times to fetch keys; nothing was applied. ` +
      'Declare its keys, or give them the same hash tag',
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
export const changesTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR a request may change one key of any length, or several that take ${bytesMax} bytes; nothing was applied`);
export const answerTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR the answer would take more than ${bytesMax} bytes, ask for less at once; nothing was applied`);
/** A command failed because of a bug. Its changes were undone, and the cause is in the node's log. */
export const INTERNAL_ERROR = error('ERR internal error; nothing was applied. See the log of the node for the cause');
export const FENCED = error('FENCED A newer fencing token was granted; nothing was applied');
export const NOT_HOLDER = error('FENCED The ephemeral lock is not held with this token; nothing was applied');
export const CROSS_CLASS = error('CROSSCLASS A request cannot use both durable and ephemeral data');
export const EPHEMERAL_FULL = error("OOM command not allowed when used memory > 'ephemeral-memory'.");
export const DISK_LOW = error(
  "OOM command not allowed when free disk space < 'disk-reserve'; nothing was applied. Delete keys or add disk space.",
);
export const DISK_TOO_SMALL = error('OOM the write does not fit into the free disk space; nothing was applied.');
export const DISK_EXHAUSTED = error('OOM the disk has no space left even to delete keys; nothing was applied.');
export const EPHEMERAL_OFF = error("ERR ephemeral keys and locks are switched off: 'ephemeral-memory' is 0");
export const EPHEMERAL_TOO_EARLY = error('TRYAGAIN a member runs an earlier build; nothing was applied');
export const notEphemeral = (what: string): ErrorReply => error(`ERR ${what} does not work with ephemeral data`);
export const NO_SEQUENCE = error('NOSEQ No such sequence');
export const SEQUENCE_EXISTS = error('SEQEXISTS The sequence exists with other parameters');
export const SEQUENCE_EXHAUSTED = error('SEQEXHAUSTED The sequence is past its maximum; nothing was allocated');
export const IDEMPOTENCY_MISMATCH = error('ERR The idempotency id was used before with other arguments');
export const EMPTY_RESOURCE = error('ERR The resource must not be empty');
export const EMPTY_OWNER = error('ERR The owner must not be empty');
export const BAD_WAIT = error('ERR WAIT is not an integer or out of range');
export const BAD_TOKEN = error('ERR The token is not an integer or out of range');
export const BAD_RESOURCE_COUNT = error('ERR The number of resources is not an integer or out of range');
export const EMPTY_SEQUENCE_NAME = error('ERR The name of a sequence must not be empty');
export const ZERO_INCREMENT = error('ERR INCREMENT must not be 0');
export const MAX_NEEDS_ASCENT = error('ERR MAX needs a positive INCREMENT');
export const MAX_BELOW_START = error('ERR MAX must not be below START');
export const RESERVE_COUNT = error('ERR The number of values to reserve must be positive');
export const badIdempotencyId = (bytesMax: number): ErrorReply =>
  error(`ERR An idempotency id must have 1 to ${bytesMax} bytes`);
export const idempotencyWindowFull = (idsMax: number): ErrorReply =>
  error(
    `ERR The sequence keeps ${idsMax} idempotency ids of the last hour and has no room for more; nothing was allocated`,
  );
export const NO_TRANSACTION = error('NOTX No transaction on this connection');
export const TRANSACTION_OPEN = error(
  'ERR A transaction is open on this connection; KAHUNA.TX COMMIT or ROLLBACK ends it',
);
export const ASOF_NEEDS_READONLY = error('ERR KAHUNA.TX BEGIN with ASOF must be READONLY: the past cannot be changed');
export const TRANSACTION_UNWATCHED = error('ERR KAHUNA.TX BEGIN with watched keys; UNWATCH them first');
export const badTransactionTimeout = (mostMs: number): ErrorReply =>
  error(`ERR TIMEOUT must be 1 to ${mostMs} milliseconds`);
export const TRANSACTION_READ_ONLY = error('ERR A READONLY transaction changes nothing');
export const NOT_IN_TRANSACTION = error(
  'ERR MULTI, EXEC, DISCARD, WATCH and UNWATCH have no meaning inside KAHUNA.TX; its commands are atomic already',
);
export const NOT_BEGUN = error(
  'ERR Not executed, because the MULTI or KAHUNA.TX BEGIN that was sent before it was refused',
);
export const conflict = (reason: string): ErrorReply => error(`CONFLICT ${reason}`);
export const ID_REUSED = error('IDREUSED this id was used with other arguments; nothing was applied');
export const ONCE_FULL = error(
  "ONCEFULL the partition of this id holds 'once-max-records' records of this user; nothing was applied. Try again when some have expired",
);
export const NOT_COMMITTED = conflict(
  'no transaction has committed with this id, and none will. Begin a new one with a new id',
);
export const ONCE_NEEDS_COMMAND = error('ERR KAHUNA.ONCE needs a command outside MULTI');
export const ONCE_TWICE = error('ERR KAHUNA.ONCE covers the whole transaction, and can occur only once in it');
export const ONCE_IN_TRANSACTION = error('ERR KAHUNA.ONCE takes only KAHUNA.TX COMMIT while a transaction is open');
export const badOnceId = (bytesMax: number): ErrorReply =>
  error(`ERR KAHUNA.ONCE needs an id of 1 to ${bytesMax} bytes`);
export const badOnceTtl = (msMax: number): ErrorReply =>
  error(`ERR KAHUNA.ONCE needs a PX of 1 to ${msMax} milliseconds`);
export const onceTtlTooShort = (timeoutMs: number): ErrorReply =>
  error(`ERR KAHUNA.ONCE needs a PX above the transaction's timeout of ${timeoutMs} milliseconds; it was rolled back`);
export const onceNeedsWrite = (command: string): ErrorReply =>
  error(`ERR KAHUNA.ONCE takes a command that writes keys, locks or sequences, which '${command}' does not`);
export const onceCannotWait = (command: string): ErrorReply =>
  error(`ERR KAHUNA.ONCE cannot wait; use a form of '${command}' that does not block`);
export const onceWithout = (command: string): ErrorReply =>
  error(`ERR KAHUNA.ONCE cannot cover '${command}' in a transaction, only data commands and SELECT`);
export const onceReplyTooLarge = (bytesMax: number): ErrorReply =>
  error(`ERR the reply is too large for KAHUNA.ONCE to record (at most ${bytesMax} bytes); nothing was applied`);

// ---------------------------------------------------------------------------------------------------------------
// The past of keys

/** `oldest` is the oldest timestamp that can be read. */
export const historyGone = (timestamp: number, oldest: number): ErrorReply =>
  error(
    `HISTORYGONE ${timestamp} is before the oldest retained timestamp, ${oldest}; keep more with version-retention on all ` +
      'nodes, or take a KAHUNA.HOLD beforehand',
  );
export const databaseSwapped = (database: number, at: number): ErrorReply =>
  error(`HISTORYGONE database ${database} was swapped with another one at ${at}; read it again, and resume from there`);
export const tooManyChangesAt = (at: number): ErrorReply =>
  error(`HISTORYGONE the transaction at ${at} has changed too many keys; read them again, and resume from there`);
export const NO_HISTORY = error('ERR no history is kept: set version-retention on all nodes');
export const futureTimestamp = (aheadMs: number): ErrorReply =>
  error(`ERR the timestamp is ${aheadMs} ms ahead of the cluster's time; KAHUNA.TIME returns the latest readable one`);
export const TIMESTAMP_NOT_OVER = error(
  'ERR ASOF asks for a timestamp that is not before the changes of this transaction',
);
export const BAD_TIMESTAMP = error(
  'ERR a timestamp or revision must be an integer of at least 1, as KAHUNA.TIME returns',
);
export const BAD_REVISION = error('ERR IFREV needs a revision, or 0 for a key that must be absent');
export const badHistoryCount = (most: number): ErrorReply => error(`ERR COUNT must be 1 to ${most}`);
export const historyTooLong = (bytesMax: number): ErrorReply =>
  error(`ERR the values of these revisions take more than ${bytesMax} bytes; ask for fewer with COUNT`);
export const collectionTooLargeThen = (bytesMax: number): ErrorReply =>
  error(`ERR a collection of more than ${bytesMax} bytes cannot be read at a past timestamp`);
export const TOO_MANY_HOLDS = error(
  'OOM the cluster has reached its limit of holds; release some, or let their leases expire',
);
export const HOLD_LAPSED = error('TRYAGAIN the lease was over before the hold was in effect; nothing is held');
export const badHolder = (bytesMax: number): ErrorReply => error(`ERR a holder must have 1 to ${bytesMax} bytes`);
export const badLease = (leastMs: number, mostMs: number): ErrorReply =>
  error(`ERR a lease must be ${leastMs} to ${mostMs} milliseconds`);
export const BAD_HOLD_ID = error('ERR the id of a hold is an integer, as KAHUNA.HOLD ACQUIRE returns it');
export const NO_BACKUP_TARGETS = error(
  'ERR this node has no backup targets: start it with the setting backup-place NAME DIRECTORY, or NAME s3://BUCKET/PREFIX',
);
export const NO_BACKUP_RUNNER = error('ERR this node cannot store backups; use kahuna-cli backup');
export const unknownBackupTarget = (names: readonly string[]): ErrorReply =>
  error(`ERR no such backup target; the setting backup-place of this node names: ${names.join(', ')}`);
export const BAD_BACKUP_ID = error('ERR this is not the id of a backup, as KAHUNA.BACKUP LIST shows it');
export const BAD_BACKUP_RATE = error('ERR RATE must be a size of at most 1024gb, such as 32mb; 0 = no limit');
export const backupRunning = (action: string, location: string): ErrorReply =>
  error(`ERR KAHUNA.BACKUP ${action} ${location} is still running on this node`);
/** `reason` may have any characters. */
export const backupFailed = (reason: string): ErrorReply =>
  error(`ERR the backup command has failed: ${Buffer.from(reason.replace(/[\r\n]/g, ' ')).toString('latin1')}`);
export const AS_OF_READ_ONLY = error(
  'ERR this connection reads at a past timestamp and cannot write; KAHUNA.ASOF OFF returns to the present',
);
export const AS_OF_NAMED = error(
  'ERR KAHUNA.GET with REVISION or ASOF, KAHUNA.HISTORY and KAHUNA.SCAN with ASOF choose their own timestamps; KAHUNA.ASOF OFF first',
);
export const AS_OF_BUSY = error('ERR KAHUNA.ASOF inside MULTI or KAHUNA.TX, or with watched keys; end that first');
export const AS_OF_CHOSEN = error('ERR this connection reads at a past timestamp; KAHUNA.ASOF OFF first');
export const PAST_ACROSS_PARTITIONS = error(
  'ERR KAHUNA.GET with REVISION or ASOF, KAHUNA.HISTORY and KAHUNA.SCAN cannot be part of a KAHUNA.TX, nor of a transaction or ' +
    'script over several partitions',
);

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

export function moved(slot: number, address: string): ErrorReply {
  return new ErrorReply(`MOVED ${slot} ${address}`);
}

export const NO_SUCH_MASTER = genericError('No such master with that name');
export const SENTINEL_OFF = genericError('this node does not answer as a sentinel: sentinel-master-name is empty');
export const SENTINEL_NO_MASTER = new ErrorReply('IDONTKNOW this node knows no master; ask another sentinel');
export const NOT_A_SENTINEL = genericError('this node is an ordinary server for this client; connect without Sentinel');
export const SENTINEL_CUT_OFF = new ErrorReply('NOQUORUM this node reaches no majority; ask another sentinel');

export function tooFewSentinels(usable: number): ErrorReply {
  return new ErrorReply(
    `NOQUORUM ${usable} usable Sentinels. Not enough available Sentinels to reach the specified quorum for this ` +
      'master. Not enough available Sentinels to reach the majority and authorize a failover',
  );
}
