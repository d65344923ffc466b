/** Checks requests with KEEPALIVE, and the other writes to the leases that a connection keeps alive. */
import { mustExist } from '../../base/assert.ts';
import { KEEPALIVE_NOT_ALONE } from '../../commands/locks/errors.ts';
import {
  asksKeepAlive,
  extendRequest,
  type LeaseName,
  type LeaseRequest,
  readLeaseRequest,
} from '../../commands/locks/keepalive.ts';
import { resultOrError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { refusalOf as accessRefusal } from '../access/session-access.ts';
import {
  KEPT_LEASES_MAX,
  KEPT_LEASES_OF_CLIENT_MAX,
  KEPT_NAME_BYTES_MAX,
  KEPT_TTL_MS_MAX,
  KEPT_TTL_MS_MIN,
} from '../limits.ts';
import type { Request } from '../wrapped-command.ts';
import type { Session } from './session.ts';

const OTHER_KEPT_TTL = new ErrorReply('ERR This connection keeps the lease alive with another PX');

const BAD_KEPT_TTL = new ErrorReply(`ERR With KEEPALIVE, PX must be from ${KEPT_TTL_MS_MIN} to ${KEPT_TTL_MS_MAX}`);

function keptNameTooLong({ owner }: LeaseName): ErrorReply {
  const subject = owner === '' ? 'a key may' : 'a resource and an owner may each';
  return new ErrorReply(`ERR With KEEPALIVE, ${subject} have at most ${KEPT_NAME_BYTES_MAX} bytes`);
}

function tooManyKeptLeases(holder: 'connection' | 'node', countMax: number): ErrorReply {
  return new ErrorReply(`ERR A ${holder} may keep at most ${countMax} leases alive; nothing was applied`);
}

/**
 * The error if the session may not send this write; otherwise null. `isAlone`: it is no part of MULTI,
 * KAHUNA.TX or KAHUNA.ONCE.
 *
 * A RELEASE ends the renewals now, whether or not it takes effect later. The client has said that it is done, and a
 * renewal that found the lock released would close the connection. The same holds for a write of a kept key.
 */
export function admitLeaseRequest(session: Session, { entry, argv }: Request, isAlone: boolean): ErrorReply | null {
  const isKept = asksKeepAlive(entry.spec, argv);
  const { keptLeases } = session;
  if (!isKept && (keptLeases?.count ?? 0) === 0) return null;
  if (isKept && !isAlone) return KEEPALIVE_NOT_ALONE;
  const database = session.transaction?.database ?? session.database;
  const request = resultOrError(() => readLeaseRequest(entry.spec, argv, database));
  // The leader answers other malformed requests, so that an error within MULTI comes at its usual time.
  if (request instanceof ErrorReply) return isKept ? request : null;
  const { names, ttl } = request;
  if (ttl === null) {
    for (const name of names) keptLeases?.forget(name);
    return null;
  }
  // A shorter lease would end while the node still trusts it. A renewal, even one that is already under way, would cut
  // a longer one short.
  if (names.some((name) => (keptLeases?.ttlOf(name) ?? ttl.ms) !== ttl.ms)) return OTHER_KEPT_TTL;
  return isKept ? (limitRefusal(session, request, ttl.ms) ?? renewalRefusal(session, request, ttl.ms)) : null;
}

function limitRefusal({ keptLeases, context }: Session, { names }: LeaseRequest, ttlMs: number): ErrorReply | null {
  if (ttlMs < KEPT_TTL_MS_MIN || ttlMs > KEPT_TTL_MS_MAX) return BAD_KEPT_TTL;
  const long = names.find(({ resource, owner }) => Math.max(resource.length, owner.length) > KEPT_NAME_BYTES_MAX);
  if (long !== undefined) return keptNameTooLong(long);
  const newCount = names.filter((name) => keptLeases?.ttlOf(name) === undefined).length;
  if (Math.max(names.length, (keptLeases?.count ?? 0) + newCount) > KEPT_LEASES_OF_CLIENT_MAX) {
    return tooManyKeptLeases('connection', KEPT_LEASES_OF_CLIENT_MAX);
  }
  return context.keptLeaseTotal.count + newCount > KEPT_LEASES_MAX ? tooManyKeptLeases('node', KEPT_LEASES_MAX) : null;
}

/** The node renews with the rights of the session's user. */
function renewalRefusal(session: Session, { names }: LeaseRequest, ttlMs: number): ErrorReply | null {
  for (const name of names) {
    const argv = extendRequest(name, ttlMs);
    const refusal = accessRefusal(session, mustExist(session.context.table.resolve(argv), 'EXTEND is a command'), argv);
    if (refusal !== null) return refusal;
  }
  return null;
}
