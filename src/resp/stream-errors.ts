/** The errors of the stream commands and options that Redis added after 7.2, with the texts of Redis 8.8. */
import { ErrorReply } from './reply.ts';

const error = (text: string): ErrorReply => new ErrorReply(`ERR ${text}`);

export const DELETED_ID_COUNT = error('Number of IDs must be a positive integer');
export const DELETED_IDS_MISSING = error('The `numids` parameter must match the number of arguments');
export const IDS_REQUIRED = error('IDS option is required');

export const RELEASE_MODE = error('mode must be SILENT, FAIL, or FATAL');
export const RELEASED_ID_COUNT = error('numids must be a positive integer');
export const RELEASED_IDS_MISSING = error("number of IDs doesn't match numids");
export const IDS_EXPECTED = error('syntax error, expected IDS keyword');
export const NEGATIVE_RETRY_COUNT = error('Invalid RETRYCOUNT value, must be >= 0');
export const unknownReleaseOption = (option: string): ErrorReply => error(`Unrecognized XNACK option '${option}'`);

export const MIN_IDLE_NOT_INTEGER = error('min-idle-time is not an integer or out of range');
export const MIN_IDLE_NEGATIVE = error('min-idle-time must be a positive integer');
export const CLAIM_COUNT_TOO_HIGH = error('Insufficient memory, failed allocating transient memory, COUNT too high.');
export const blockInScript = (command: string): ErrorReply =>
  error(`${command} command is not allowed with BLOCK option from scripts`);

export const IDEMPOTENT_TWICE = error('syntax error, IDMP/IDMPAUTO specified multiple times');
export const IDEMPOTENT_WITH_ID = error('syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs');
export const emptyIdempotentArgument = (option: string, what: 'producer' | 'idempotent'): ErrorReply =>
  error(`syntax error, ${option} requires a non-empty ${what} ID`);
export const emptyRecordArgument = (what: 'producer' | 'idempotent'): ErrorReply =>
  error(`${what} ID must be non-empty`);
export const NO_SUCH_ENTRY = error('No such message in stream');
export const RECORD_CONFLICT = error('IID already exists for this producer with a different stream ID');
export const NO_STREAM_PARAMETER = error('At least one parameter must be specified');
export const parameterTwice = (name: string): ErrorReply => error(`${name} specified multiple times`);
export const parameterRange = (name: string, max: number, unit: string): ErrorReply =>
  error(`${name} must be between 1 and ${max} ${unit}`);
