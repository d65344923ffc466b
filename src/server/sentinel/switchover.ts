/**
 * Moves the clients of a master that hands over, so that none of their writes runs twice.
 *
 * When a client learns of another master, from any node, it may close its connections at once and send the unanswered
 * requests again. So no write may be under way at that moment:
 *
 * 1. The master holds new writes back, like CLIENT PAUSE WRITE, and answers the requests that it has begun.
 * 2. It gives the clients time to read these replies, and only then appoints its successor.
 * 3. It gives the clients time to leave. The held writes of a connection that ends never run.
 * 4. It closes the connections whose clients may still repeat their requests, except blocked ones that are still read.
 *    It runs the writes of the remaining clients, which follow no events, and would get an error otherwise.
 *
 * Even EXTEND is held, because a late copy could shorten a lease that has since been extended.
 */
import { endOfTick, sleep } from '../../base/pause.ts';
import type { Platform } from '../../base/platform.ts';
import { SENTINEL_LEAVE_MS, SENTINEL_READ_REPLIES_MS } from '../limits.ts';
import type { Pause } from '../clients/pause.ts';
import { isOperator, isWithinSomething } from '../session/client-drain.ts';
import type { Session } from '../session/session.ts';

/** Time between two checks of the unanswered requests, in ms. */
const LOOK_MS = 10;

export interface SwitchoverHost {
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly pause: Pick<Pause, 'holdForSwitchover'>;
  readonly clients: { all(): Iterable<Session> };
}

/** Waits for requests for at most `answerMs`. Each of the two other waits is no longer than half of that. */
export async function switchOver(host: SwitchoverHost, answerMs: number, appointSuccessor: () => void): Promise<void> {
  const { platform, pause, clients } = host;
  const deadlineMs = platform.clock.monotonicMs() + answerMs;
  pause.holdForSwitchover(true);
  for (const session of [...clients.all()]) session.adjustReading();

  // `afterReplies` does not wait for a blocking command.
  const unanswered = new Set(clients.all());
  for (const session of [...unanswered]) session.afterReplies(() => unanswered.delete(session));
  while ([...unanswered].some(({ isClosed }) => !isClosed) && platform.clock.monotonicMs() < deadlineMs)
    await sleep(platform, LOOK_MS);
  await sleep(platform, Math.min(SENTINEL_READ_REPLIES_MS, answerMs / 2));

  appointSuccessor();
  await sleep(platform, Math.min(SENTINEL_LEAVE_MS, answerMs / 2));
  // The timer may be late, and come before the sockets have been read.
  await endOfTick(platform.timers);
  for (const session of [...clients.all()]) if (mayRepeatRequests(session)) session.expel();
  pause.holdForSwitchover(false);
  // The held writes begin at the end of the next tick. Until then, a drain would take their clients for idle.
  await endOfTick(platform.timers);
}

/** A write may wait for admission or a rate limit before it reaches the pause, so any waiting request counts. */
function mayRepeatRequests(session: Session): boolean {
  const { ignoresSwitchover, hasWaitingRequest, mayHaveLeft, isBlocked } = session;
  if (ignoresSwitchover || isOperator(session)) return false;
  return (hasWaitingRequest && mayHaveLeft) || (!isBlocked && mayAbortLater(session));
}

/**
 * These libraries abort their requests whenever they find the new master: go-redis if it has missed the event, and
 * node-redis after it has asked a sentinel again. Their Sentinel clients repeat a request that has not run by themselves.
 */
function mayAbortLater(session: Session): boolean {
  const { libraryName, hasWaitingRequest } = session;
  if (hasWaitingRequest) return libraryName.startsWith('go-redis') || libraryName.startsWith('node-redis');
  // An idle connection of node-redis may be the one on which it asks, or follows the events. A transaction is bound to
  // its connection.
  return libraryName.startsWith('go-redis') && !isWithinSomething(session);
}
