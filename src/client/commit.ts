/**
 * The commit of a transaction. It is sent inside KAHUNA.ONCE, so that any node can tell its outcome if the reply is
 * lost. A server that cannot record it gets a plain COMMIT, whose outcome may stay unknown.
 */
import type { Redis } from 'ioredis';
import { isOutcomeUnknown, KahunaError, replyCode } from './errors.ts';
import { startStopwatch } from './lease.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';
import { cannotRecord, newId, repeatOnce } from './once.ts';
import type { Route } from './route.ts';

type Call = (command: string, ...args: (string | number)[]) => Promise<unknown>;

/** Rejects with UNCERTAIN, or with an error that says that nothing was applied. */
type Commit = () => Promise<void>;

interface CommitOptions {
  readonly isReadOnly: boolean;
  /** False sends a plain COMMIT. */
  readonly isRecorded: boolean;
  readonly timeoutMs: number;
}

/** Call this before the work uses `tx`. The result commits, and refuses all later commands of the work. */
export function prepareCommit(route: Route, tx: Redis, { isReadOnly, isRecorded, timeoutMs }: CommitOptions): Commit {
  const sendCommand = tx.sendCommand.bind(tx);
  let isSealed = false;
  let lastKey: unknown;
  tx.sendCommand = (command, stream) => {
    if (isSealed) {
      // It would run outside the transaction.
      command.reject(new Error('The transaction has ended'));
      return command.promise;
    }
    lastKey = command.getKeys()[0] ?? lastKey;
    return sendCommand(command, stream);
  };
  const call: Call = (...words) => {
    isSealed = false;
    const reply = tx.call(...words);
    isSealed = true;
    return reply;
  };
  return async () => {
    try {
      if (isReadOnly || !isRecorded) await call('KAHUNA.TX', 'COMMIT');
      else await commitOnce(route, { tx, call, id: newId(lastKey), timeoutMs });
    } catch (error) {
      if (isReadOnly || !isOutcomeUnknown(error)) throw error;
      const message = 'The transaction may have been committed; check its effect before you repeat it';
      throw new KahunaError('UNCERTAIN', message, error);
    }
  };
}

async function commitOnce(
  route: Route,
  {
    tx,
    call,
    id,
    timeoutMs,
  }: { readonly tx: Redis; readonly call: Call; readonly id: string; readonly timeoutMs: number },
): Promise<void> {
  // The record outlasts the transaction, the wait for the first reply, and the questions after it.
  const ttlMs = timeoutMs + 3 * ANSWER_TIMEOUT_MS;
  const words = ['KAHUNA.ONCE', id, 'PX', ttlMs, 'KAHUNA.TX', 'COMMIT'] as const;
  const ageMs = startStopwatch();
  try {
    await call(...words);
  } catch (error) {
    if (cannotRecord(error)) {
      // Some of these refusals end the transaction.
      await call('KAHUNA.TX', 'COMMIT').catch((second: unknown) => {
        throw replyCode(second) === 'NOTX' ? error : second;
      });
      return;
    }
    if (!isOutcomeUnknown(error)) throw error;
    route.report(tx, error);
    // Outside a transaction, the same command gets CONFLICT unless the commit has happened. That answer is final.
    const ask = (redis: Redis): Promise<unknown> =>
      redis.call(...words).then(
        () => null,
        (answer: unknown) => {
          if (replyCode(answer) !== 'CONFLICT') throw answer;
          return answer;
        },
      );
    const conflict = await repeatOnce(route, ask, { ttlMs, ageMs, doubt: error });
    // A late answer may be about a record that has expired.
    if (conflict !== null) throw ageMs() < ttlMs ? conflict : error;
  }
}
