/** The errors of the stream commands, in the words of Redis (t_stream.c). */
import { cString } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

export const BAD_STREAM_ID = new ErrorReply('ERR Invalid stream ID specified as stream command argument');
export const STREAM_ID_ZERO = new ErrorReply('ERR The ID specified in XADD must be greater than 0-0');
export const STREAM_ID_SMALL = new ErrorReply(
  'ERR The ID specified in XADD is equal or smaller than the target stream top item',
);
export const STREAM_IDS_EXHAUSTED = new ErrorReply(
  'ERR The stream has exhausted the last possible ID, unable to add more items',
);
export const BAD_INTERVAL_START = new ErrorReply('ERR invalid start ID for the interval');
export const BAD_INTERVAL_END = new ErrorReply('ERR invalid end ID for the interval');
export const TWO_TRIM_STRATEGIES = new ErrorReply(
  'ERR syntax error, MAXLEN and MINID options at the same time are not compatible',
);
export const LIMIT_WITHOUT_STRATEGY = new ErrorReply(
  'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy',
);
export const LIMIT_WITHOUT_TILDE = new ErrorReply(
  'ERR syntax error, LIMIT cannot be used without the special ~ option',
);
export const NO_TRIM_STRATEGY = new ErrorReply('ERR syntax error, XTRIM must be called with a trimming strategy');
/** `name` is MAXLEN or LIMIT. */
export const negativeTrim = (name: string): ErrorReply => new ErrorReply(`ERR The ${name} argument must be >= 0.`);
export const ENTRIES_ADDED_NEGATIVE = new ErrorReply('ERR entries_added must be positive');
export const ENTRIES_ADDED_SMALL = new ErrorReply(
  'ERR The entries_added specified in XSETID is smaller than the target stream length',
);
/** `what`: the id of the stream, or the other argument of the command, that it was compared with. */
export const lastIdSmall = (what: string): ErrorReply =>
  new ErrorReply(`ERR The ID specified in XSETID is smaller than ${what}`);
/** `command` in lower case; `special` is the id that is not a number. */
export const unbalancedStreams = (command: string, special: string): ErrorReply =>
  new ErrorReply(
    `ERR Unbalanced '${command}' list of streams: for each stream key an ID or '${special}' must be specified.`,
  );
/** `option` is GROUP, NOACK or CLAIM. */
export const onlyForGroups = (option: string): ErrorReply =>
  new ErrorReply(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
export const GROUP_MISSING = new ErrorReply('ERR Missing GROUP option for XREADGROUP');
export const meaninglessInGroup = (id: '$' | '+'): ErrorReply =>
  new ErrorReply(
    `ERR The ${id} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
      `specifying a proper ID, or use the > ID to get new messages. The ${id} ID would just return an empty result set.`,
  );
export const NEW_WITHOUT_GROUP = new ErrorReply(
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
);
export const noGroup = (key: string, group: string, where = ''): ErrorReply =>
  new ErrorReply(`NOGROUP No such key '${cString(key)}' or consumer group '${cString(group)}'${where}`);
export const noGroupOf = (group: string, key: string): ErrorReply =>
  new ErrorReply(`NOGROUP No such consumer group '${cString(group)}' for key name '${cString(key)}'`);
export const GROUP_EXISTS = new ErrorReply('BUSYGROUP Consumer Group name already exists');
export const GROUP_NEEDS_KEY = new ErrorReply(
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option ' +
    'to create an empty stream automatically.',
);
export const BAD_ENTRIES_READ = new ErrorReply('ERR value for ENTRIESREAD must be positive or -1');
/** `name`: min-idle-time, or an option and the word option. */
export const badClaimArgument = (name: string, command: string): ErrorReply =>
  new ErrorReply(`ERR Invalid ${name} argument for ${command}`);
export const unknownClaimOption = (option: string): ErrorReply =>
  new ErrorReply(`ERR Unrecognized XCLAIM option '${cString(option)}'`);
export const CLAIM_COUNT = new ErrorReply('ERR COUNT must be > 0');

export const DELETED_ID_COUNT = new ErrorReply('ERR Number of IDs must be a positive integer');
export const DELETED_IDS_MISSING = new ErrorReply('ERR The `numids` parameter must match the number of arguments');
export const IDS_REQUIRED = new ErrorReply('ERR IDS option is required');
export const RELEASE_MODE = new ErrorReply('ERR mode must be SILENT, FAIL, or FATAL');
export const RELEASED_ID_COUNT = new ErrorReply('ERR numids must be a positive integer');
export const RELEASED_IDS_MISSING = new ErrorReply("ERR number of IDs doesn't match numids");
export const IDS_EXPECTED = new ErrorReply('ERR syntax error, expected IDS keyword');
export const NEGATIVE_RETRY_COUNT = new ErrorReply('ERR Invalid RETRYCOUNT value, must be >= 0');
export const unknownReleaseOption = (option: string): ErrorReply =>
  new ErrorReply(`ERR Unrecognized XNACK option '${option}'`);
export const MIN_IDLE_NOT_INTEGER = new ErrorReply('ERR min-idle-time is not an integer or out of range');
export const MIN_IDLE_NEGATIVE = new ErrorReply('ERR min-idle-time must be a positive integer');
export const CLAIM_COUNT_TOO_HIGH = new ErrorReply(
  'ERR Insufficient memory, failed allocating transient memory, COUNT too high.',
);
export const blockInScript = (command: string): ErrorReply =>
  new ErrorReply(`ERR ${command} command is not allowed with BLOCK option from scripts`);
export const IDEMPOTENT_TWICE = new ErrorReply('ERR syntax error, IDMP/IDMPAUTO specified multiple times');
export const IDEMPOTENT_WITH_ID = new ErrorReply(
  'ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs',
);
export const emptyIdempotentArgument = (option: string, what: 'producer' | 'idempotent'): ErrorReply =>
  new ErrorReply(`ERR syntax error, ${option} requires a non-empty ${what} ID`);
export const emptyRecordArgument = (what: 'producer' | 'idempotent'): ErrorReply =>
  new ErrorReply(`ERR ${what} ID must be non-empty`);
export const NO_SUCH_ENTRY = new ErrorReply('ERR No such message in stream');
export const RECORD_CONFLICT = new ErrorReply('ERR IID already exists for this producer with a different stream ID');
export const NO_STREAM_PARAMETER = new ErrorReply('ERR At least one parameter must be specified');
export const parameterTwice = (name: string): ErrorReply => new ErrorReply(`ERR ${name} specified multiple times`);
export const parameterRange = (name: string, max: number, unit: string): ErrorReply =>
  new ErrorReply(`ERR ${name} must be between 1 and ${max} ${unit}`);
