/** The errors of the stream commands and options that Redis added after 7.2, with the texts of Redis 8.8. */
import { genericError } from './errors.ts';
import type { ErrorReply } from './reply.ts';

export const DELETED_ID_COUNT = genericError('Number of IDs must be a positive integer');
export const DELETED_IDS_MISSING = genericError('The `numids` parameter must match the number of arguments');
export const IDS_REQUIRED = genericError('IDS option is required');

export const RELEASE_MODE = genericError('mode must be SILENT, FAIL, or FATAL');
export const RELEASED_ID_COUNT = genericError('numids must be a positive integer');
export const RELEASED_IDS_MISSING = genericError("number of IDs doesn't match numids");
export const IDS_EXPECTED = genericError('syntax error, expected IDS keyword');
export const NEGATIVE_RETRY_COUNT = genericError('Invalid RETRYCOUNT value, must be >= 0');
export const unknownReleaseOption = (option: string): ErrorReply =>
  genericError(`Unrecognized XNACK option '${option}'`);

export const MIN_IDLE_NOT_INTEGER = genericError('min-idle-time is not an integer or out of range');
export const MIN_IDLE_NEGATIVE = genericError('min-idle-time must be a positive integer');
export const CLAIM_COUNT_TOO_HIGH = genericError(
  'Insufficient memory, failed allocating transient memory, COUNT too high.',
);
export const blockInScript = (command: string): ErrorReply =>
  genericError(`${command} command is not allowed with BLOCK option from scripts`);

export const IDEMPOTENT_TWICE = genericError('syntax error, IDMP/IDMPAUTO specified multiple times');
export const IDEMPOTENT_WITH_ID = genericError('syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs');
export const emptyIdempotentArgument = (option: string, what: 'producer' | 'idempotent'): ErrorReply =>
  genericError(`syntax error, ${option} requires a non-empty ${what} ID`);
export const emptyRecordArgument = (what: 'producer' | 'idempotent'): ErrorReply =>
  genericError(`${what} ID must be non-empty`);
export const NO_SUCH_ENTRY = genericError('No such message in stream');
export const RECORD_CONFLICT = genericError('IID already exists for this producer with a different stream ID');
export const NO_STREAM_PARAMETER = genericError('At least one parameter must be specified');
export const parameterTwice = (name: string): ErrorReply => genericError(`${name} specified multiple times`);
export const parameterRange = (name: string, max: number, unit: string): ErrorReply =>
  genericError(`${name} must be between 1 and ${max} ${unit}`);
