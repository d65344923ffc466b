/** SENTINEL: the subcommands with which clients find the master and the replicas (../sentinel/). */
import { text } from '../../commands/framework/grammar.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply, NULL_ARRAY, type Reply, Status } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import { SENTINEL_ELECTION_WAIT_MS } from '../limits.ts';
import { mainEndpoint } from '../sentinel/endpoints.ts';
import { describeMaster, describeReplicas, describeSentinels } from '../sentinel/instances.ts';
import { quorumOf } from '../sentinel/master-choice.ts';
import type { SentinelView } from '../sentinel/sentinel.ts';
import type { ServerComponents } from '../server-components.ts';
import { type SessionCommand, sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import type { Session } from '../session/session.ts';
import { helpCommand } from './help.ts';

const NO_SUCH_MASTER = new ErrorReply('ERR No such master with that name');
const SENTINEL_OFF = new ErrorReply('ERR this node does not answer as a sentinel: sentinel-master-name is empty');
const SENTINEL_NO_MASTER = new ErrorReply('IDONTKNOW this node knows no master; ask another sentinel');
const NOT_A_SENTINEL = new ErrorReply('ERR this node is an ordinary server for this client; connect without Sentinel');
const SENTINEL_CUT_OFF = new ErrorReply('NOQUORUM this node reaches no majority; ask another sentinel');

function tooFewSentinels(usable: number): ErrorReply {
  return new ErrorReply(
    `NOQUORUM ${usable} usable Sentinels. Not enough available Sentinels to reach the specified quorum for this ` +
      'master. Not enough available Sentinels to reach the majority and authorize a failover',
  );
}

const SENTINEL = {
  group: 'sentinel',
  since: '2.8.4',
  complexity: 'O(N) where N is the number of nodes and partitions',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  isAudited: false,
} as const;

function mustMasterName({ settings }: ServerComponents): string {
  return settings.values['sentinel-master-name'] || fail(SENTINEL_OFF);
}

/** An election is usually over sooner than a client would ask again, and some clients ask only two or three times. */
async function viewAfterElection(session: Session, { sentinel }: ServerComponents): Promise<SentinelView> {
  if (!session.isInExec) await sentinel.waitForMaster(SENTINEL_ELECTION_WAIT_MS);
  return sentinel.view();
}

interface NamedSpec {
  readonly name: string;
  readonly since?: string;
  readonly summary: string;
  /** The reply for another name than that of the master. */
  readonly unknown?: Reply;
  readonly answer: (session: Session, view: SentinelView) => Reply;
}

/** A subcommand whose argument is the name of the master. */
function aboutMaster({ name, unknown = NO_SUCH_MASTER, answer, ...spec }: NamedSpec): SessionCommand {
  return sessionCommand({
    ...SENTINEL,
    ...spec,
    name: `SENTINEL|${name}`,
    args: [text('master-name')],
    run: (session, argv, server) => {
      if (textAt(argv, 2) !== mustMasterName(server)) return unknown;
      server.sentinel.markInUse();
      return viewAfterElection(session, server).then((view) => answer(session, view));
    },
  });
}

const getMasterAddress = aboutMaster({
  name: 'GET-MASTER-ADDR-BY-NAME',
  summary: 'Returns the address of the node that clients should use.',
  unknown: NULL_ARRAY,
  answer: (session, { master }) => {
    if (master === null) {
      // No reply makes all clients ask the next sentinel: Predis gives up at nil, and redis-rb at an error.
      if (!session.isInExec) session.shut();
      return SENTINEL_NO_MASTER;
    }
    const { host, port } = mainEndpoint(session, master);
    return port === 0 ? NULL_ARRAY : [host, String(port)];
  },
});

const master = aboutMaster({
  name: 'MASTER',
  summary: 'Describes the node that clients should use.',
  answer: (session, view) => {
    if (view.master !== null) return describeMaster(session, view);
    // Only an error makes node-redis ask another sentinel.
    return view.isCutOff ? SENTINEL_CUT_OFF : SENTINEL_NO_MASTER;
  },
});

/** These send SENTINEL MASTERS to every server, to learn its type. Redis Insight takes any list for a sentinel's. */
function isProbing({ name, libraryName }: Session): boolean {
  return name.startsWith('redisinsight') || libraryName.startsWith('SE.Redis');
}

/**
 * The clients for Python and Rust find their master with SENTINEL MASTERS, and their older versions give no library
 * name. The other libraries ask by name, so through them the command comes from a tool that only looks.
 */
function mayFindMasterInList({ libraryName }: Session): boolean {
  return /^$|^(redis|valkey)-(py|rs)|^coredis/.test(libraryName);
}

const masters = sessionCommand({
  ...SENTINEL,
  name: 'SENTINEL|MASTERS',
  summary: 'Describes the node that clients should use, in a list with one element.',
  args: [],
  run: async (session, _argv, server) => {
    mustMasterName(server);
    if (isProbing(session)) return NOT_A_SENTINEL;
    if (mayFindMasterInList(session)) server.sentinel.markInUse();
    return [describeMaster(session, await viewAfterElection(session, server))];
  },
});

const replicas = aboutMaster({
  name: 'REPLICAS',
  since: '5.0.0',
  summary: 'Describes the nodes other than the master.',
  answer: (session, view) => describeReplicas(session, view, false),
});

const slaves = aboutMaster({
  name: 'SLAVES',
  since: '2.8.0',
  summary: 'Is the earlier name of SENTINEL REPLICAS.',
  answer: (session, view) => describeReplicas(session, view, true),
});

const sentinels = aboutMaster({
  name: 'SENTINELS',
  summary: 'Describes the other nodes that answer as sentinels.',
  answer: describeSentinels,
});

const checkQuorum = aboutMaster({
  name: 'CKQUORUM',
  summary: 'Checks that this node reaches a majority of the nodes.',
  answer: ({ context }) => {
    const { usable, quorum } = quorumOf(context.cluster.nodes());
    if (usable < quorum) return tooFewSentinels(usable);
    return new Status(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`);
  },
});

const myId = sessionCommand({
  ...SENTINEL,
  name: 'SENTINEL|MYID',
  since: '6.2.0',
  summary: 'Returns the id of this node.',
  complexity: 'O(1)',
  args: [],
  run: (_session, _argv, server) => {
    mustMasterName(server);
    return server.cluster.self.hexId;
  },
});

const help = helpCommand('SENTINEL', { group: 'sentinel', since: '6.2.0' });

export const sentinelCommands = [
  sessionContainer(
    {
      name: 'SENTINEL',
      group: 'sentinel',
      since: '2.8.4',
      summary: 'Commands with which clients find a healthy node.',
    },
    [checkQuorum, getMasterAddress, help, master, masters, myId, replicas, sentinels, slaves],
  ),
] as const;
