/** One client as CLIENT LIST and CLIENT INFO show it (networking.c catClientInfoString, 7.4). */
import { numberAtNode } from './client-ids.ts';
import type { Session } from '../session/session.ts';

/** Without the line end. Fields that have no counterpart here hold the values of an idle Redis. */
export function describeClient(session: Session): string {
  const nowMs = session.context.platform.clock.monotonicMs();
  const { connection, subscriptions, tracking, transaction } = session;
  const fields: readonly (readonly [string, string | number])[] = [
    ['id', session.id],
    ['addr', connection.remoteAddress],
    ['laddr', connection.localAddress],
    ['fd', numberAtNode(session.id)],
    ['name', session.name],
    ['age', seconds(nowMs - session.connectedAtMs)],
    ['idle', seconds(nowMs - session.lastActiveMs)],
    ['flags', flagsOf(session)],
    ['db', session.database],
    ['sub', subscriptions?.channels.size ?? 0],
    ['psub', subscriptions?.patterns.size ?? 0],
    ['ssub', subscriptions?.shardChannels.size ?? 0],
    ['multi', transaction === null ? -1 : transaction.queued.length],
    ['watch', session.watched.length],
    ...Object.entries(session.bufferSizes),
    ['cmd', session.lastEntry?.fullName ?? 'NULL'],
    ['user', session.user.name],
    ['redir', tracking?.options.redirect ?? -1],
    ['resp', session.protocol],
    ['lib-name', session.libraryName],
    ['lib-ver', session.libraryVersion],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}

export function flagsOf(session: Session): string {
  let flags = '';
  if (session.isMonitor) flags += 'O';
  if (session.subscriptions !== null) flags += 'P';
  if (session.transaction !== null) flags += 'x';
  if (session.isBlocked || session.isHeldByPause) flags += 'b';
  if (session.tracking !== null) {
    flags += 't';
    if (session.tracking.isRedirectBroken) flags += 'R';
    if (session.tracking.options.isBroadcast) flags += 'B';
  }
  if (session.isReadOnly) flags += 'r';
  if (session.isNoEvict) flags += 'e';
  if (session.isNoTouch) flags += 'T';
  return flags === '' ? 'N' : flags;
}

function seconds(ms: number): number {
  return Math.floor(ms / 1000);
}
