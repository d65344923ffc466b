/** The client's own errors, and what errors of ioredis mean. Error replies of the server reach the caller unchanged. */

/**
 * - BUSY: the lock or permit was not free within `waitMs`.
 * - LOST: the lease has expired, or may expire at any time.
 * - RELEASED: the holder gave the lease back.
 * - TIMEOUT: the server did not answer in time.
 * - UNCERTAIN: the transaction or write may or may not have been applied.
 */
export type KahunaErrorCode = 'BUSY' | 'LOST' | 'RELEASED' | 'TIMEOUT' | 'UNCERTAIN';

export class KahunaError extends Error {
  override readonly name = 'KahunaError';
  readonly code: KahunaErrorCode;

  constructor(code: KahunaErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
  }
}

/** The first word of an error reply; null for all other errors, such as a lost connection. */
export function replyCode(error: unknown): string | null {
  return error instanceof Error && error.name === 'ReplyError' ? (error.message.split(' ', 1)[0] ?? '') : null;
}

/**
 * The server has applied nothing, and another attempt may succeed (docs/reference/errors.md). CONFLICT
 * is not among these: outside an interactive transaction, it is the reply of a script.
 */
export function isRefusedForNow(error: unknown): boolean {
  return ['TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'MOVED'].includes(replyCode(error) ?? '');
}

/** The command that failed with this error may have been applied. */
export function isOutcomeUnknown(error: unknown): boolean {
  const code = replyCode(error);
  return code === null || code === 'UNCERTAIN';
}
