/**
 * CLIENT TRACKING and its companions: how a connection learns that what it has cached is outdated (server/tracking/).
 */
import { after, integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { cString, fail, genericError, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply, MapReply, OK, type Reply, SetReply } from '../../resp/reply.ts';
import { mustIntegerAt, mustOnOff, textAt, upperAt } from '../arguments.ts';
import { TRACKED_PREFIX_BYTES_MAX, TRACKED_PREFIXES_MAX } from '../limits.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';
import type { ClientTracking, TrackingOptions } from '../tracking/client-tracking.ts';
import type { Tracking } from '../tracking/tracking.ts';

const CLIENT_CACHING_NOT_TRACKING = new ErrorReply(
  'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
);
const TRACKING_REDIRECT_TWICE = new ErrorReply('ERR A client can only redirect to a single other client');
const TRACKING_REDIRECT_UNKNOWN = new ErrorReply('ERR The client ID you want redirect to does not exist');
const TRACKING_PREFIX_WITHOUT_BCAST = new ErrorReply('ERR PREFIX option requires BCAST mode to be enabled');
const TRACKING_BCAST_OPT = new ErrorReply('ERR OPTIN and OPTOUT are not compatible with BCAST');
const TRACKING_OPTIN_AND_OPTOUT = new ErrorReply("ERR You can't specify both OPTIN mode and OPTOUT mode");
const TRACKING_SWITCHES_BCAST = new ErrorReply(
  "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.",
);
const TRACKING_SWITCHES_OPT = new ErrorReply(
  "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.",
);
const CACHING_YES_WITHOUT_OPTIN = new ErrorReply(
  'ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.',
);
const CACHING_NO_WITHOUT_OPTOUT = new ErrorReply(
  'ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.',
);
const trackingPrefixOverlaps = (prefix: string, other: string, isProvided: boolean): ErrorReply =>
  new ErrorReply(
    `ERR Prefix '${cString(prefix)}' overlaps with ${isProvided ? 'another provided' : 'an existing'} prefix '${cString(other)}'. ` +
      'Prefixes for a single client must not overlap.',
  );

const TOO_MANY_PREFIXES = genericError(
  `too many or too long prefixes (at most ${TRACKED_PREFIXES_MAX} for a connection, of ${TRACKED_PREFIX_BYTES_MAX} bytes)`,
);

const TRACKING = { group: 'connection', since: '6.0.0', flags: ['noscript', 'loading', 'stale'] } as const;

const trackingSpec = sessionCommand({
  ...TRACKING,
  name: 'CLIENT|TRACKING',
  summary: 'Notifies the client when keys that it has read change.',
  complexity: 'O(1). Some options may introduce additional complexity.',
  args: [
    oneOf('status', token('ON'), token('OFF')),
    optional(after('REDIRECT', integer('client-id'))),
    optional(many(after('PREFIX', text('prefix')))),
    optional(token('BCAST')),
    optional(token('OPTIN')),
    optional(token('OPTOUT')),
    optional(token('NOLOOP')),
  ],
  run: (session, argv, { clients, remoteClients, tracking }) => {
    const request = requestOf(argv, (id) => clients.get(id) !== undefined || remoteClients.nodeOf(id) !== undefined);
    if (!mustOnOff(argv)) {
      tracking.stop(session);
      return OK;
    }
    mustFit(request, session.tracking);
    const node = request.redirect === 0 ? undefined : remoteClients.nodeOf(request.redirect);
    if (node === undefined) return start(session, request, tracking);
    return remoteClients.redirectTo(node, request.redirect, session.id).then(async (exists) => {
      const reply = exists ? await start(session, request, tracking) : TRACKING_REDIRECT_UNKNOWN;
      // The session has been closed meanwhile, or the other node may still carry out a request that it has not answered.
      if (session.tracking?.options.redirect !== request.redirect) remoteClients.release(request.redirect, session.id);
      return reply;
    });
  },
});

/** Replies once every later change is certain to be reported. */
function start(session: Session, { prefixes, ...options }: Request, tracking: Tracking): Reply | Promise<Reply> {
  const begin = (): Reply => {
    if (!session.isClosed) tracking.start(session, options, prefixes);
    // The reads of this EXEC came before, and were not remembered.
    if (session.isInExec) tracking.outdateAll(session);
    return OK;
  };
  const ready = tracking.ready();
  return ready === null || session.isInExec ? begin() : ready.then(begin);
}

interface Request extends TrackingOptions {
  readonly prefixes: readonly string[];
}

/** Read also for OFF, and before the word ON or OFF is looked at (networking.c clientCommand). */
function requestOf(argv: readonly Buffer[], mayExist: (id: number) => boolean): Request {
  const flags = { isBroadcast: false, isOptIn: false, isOptOut: false, isNoLoop: false };
  const prefixes: string[] = [];
  let redirect = 0;
  for (let i = 3; i < argv.length; i++) {
    const word = upperAt(argv, i);
    const hasValue = i + 1 < argv.length;
    if (word === 'REDIRECT' && hasValue) {
      i += 1;
      if (redirect !== 0) return fail(TRACKING_REDIRECT_TWICE);
      redirect = mustIntegerAt(argv, i);
      if (!mayExist(redirect)) return fail(TRACKING_REDIRECT_UNKNOWN);
    } else if (word === 'PREFIX' && hasValue) {
      i += 1;
      prefixes.push(textAt(argv, i));
    } else if (word === 'BCAST') flags.isBroadcast = true;
    else if (word === 'OPTIN') flags.isOptIn = true;
    else if (word === 'OPTOUT') flags.isOptOut = true;
    else if (word === 'NOLOOP') flags.isNoLoop = true;
    else return fail(SYNTAX_ERROR);
  }
  return { ...flags, redirect, prefixes };
}

/** Throws ReplyError if the options contradict each other, or those in force. */
function mustFit(request: Request, present: ClientTracking | null): void {
  const { isBroadcast, isOptIn, isOptOut, prefixes } = request;
  if (!isBroadcast && prefixes.length > 0) fail(TRACKING_PREFIX_WITHOUT_BCAST);
  if (present !== null && present.options.isBroadcast !== isBroadcast) fail(TRACKING_SWITCHES_BCAST);
  if (isBroadcast && (isOptIn || isOptOut)) fail(TRACKING_BCAST_OPT);
  if (isOptIn && isOptOut) fail(TRACKING_OPTIN_AND_OPTOUT);
  if ((isOptIn && present?.options.isOptOut === true) || (isOptOut && present?.options.isOptIn === true)) {
    fail(TRACKING_SWITCHES_OPT);
  }
  mustNotOverlap(prefixes, present?.prefixes ?? new Set());
}

function mustNotOverlap(prefixes: readonly string[], present: ReadonlySet<string>): void {
  const isTooMany = present.size + prefixes.length > TRACKED_PREFIXES_MAX;
  if (isTooMany || prefixes.some(({ length }) => length > TRACKED_PREFIX_BYTES_MAX)) fail(TOO_MANY_PREFIXES);
  prefixes.forEach((prefix, i) => {
    for (const other of present) if (overlaps(prefix, other)) fail(trackingPrefixOverlaps(prefix, other, false));
    for (const other of prefixes.slice(i + 1)) {
      if (overlaps(prefix, other)) fail(trackingPrefixOverlaps(prefix, other, true));
    }
  });
}

function overlaps(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

const caching = sessionCommand({
  ...TRACKING,
  name: 'CLIENT|CACHING',
  summary: 'Decides whether the keys of the next command are tracked.',
  complexity: 'O(1)',
  args: [oneOf('mode', token('YES'), token('NO'))],
  setsCaching: true,
  run: ({ tracking }, argv) => {
    if (tracking === null) return fail(CLIENT_CACHING_NOT_TRACKING);
    const word = upperAt(argv, 2);
    if (word !== 'YES' && word !== 'NO') return fail(SYNTAX_ERROR);
    if (tracking.cacheNext(argv)) return OK;
    return fail(word === 'YES' ? CACHING_YES_WITHOUT_OPTIN : CACHING_NO_WITHOUT_OPTOUT);
  },
});

const trackingInfo = sessionCommand({
  ...TRACKING,
  name: 'CLIENT|TRACKINGINFO',
  since: '6.2.0',
  summary: 'Shows how this connection tracks keys for a client-side cache.',
  complexity: 'O(1)',
  args: [],
  run: ({ tracking }) =>
    new MapReply([
      ['flags', new SetReply(tracking === null ? ['off'] : flagsOf(tracking))],
      ['redirect', tracking?.options.redirect ?? -1],
      ['prefixes', [...(tracking?.prefixes ?? [])].sort()],
    ]),
});

function flagsOf({ options, isCaching, isRedirectBroken }: ClientTracking): string[] {
  const flags = ['on'];
  if (options.isBroadcast) flags.push('bcast');
  if (options.isOptIn) flags.push('optin', ...(isCaching ? ['caching-yes'] : []));
  if (options.isOptOut) flags.push('optout', ...(isCaching ? ['caching-no'] : []));
  if (options.isNoLoop) flags.push('noloop');
  if (isRedirectBroken) flags.push('broken_redirect');
  return flags;
}

const getRedirection = sessionCommand({
  ...TRACKING,
  name: 'CLIENT|GETREDIR',
  summary: 'Returns the id of the client that receives the invalidations.',
  complexity: 'O(1)',
  args: [],
  run: ({ tracking }) => tracking?.options.redirect ?? -1,
});

export const trackingCommands = [caching, getRedirection, trackingSpec, trackingInfo] as const;
