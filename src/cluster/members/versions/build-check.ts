/**
 * Checks the builds of the other members before a node changes its directory, so that the build that ran there before
 * can still open it.
 *
 * The check opens a link to each member, reads its greeting (greeting.ts) and closes the link. It sends no greeting, so
 * the member does not start using the link.
 */
import { AssertionFailure } from '../../../base/assert.ts';
import { messageOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/log.ts';
import { sleep } from '../../../base/pause.ts';
import type { Connection, Platform } from '../../../base/platform.ts';
import { within } from '../../../base/time/timeouts.ts';
import { Channel } from '../../../transport/channel.ts';
import { type Purpose, PURPOSES } from '../../../transport/handshake.ts';
import { CLOSE_GRACE_MS } from '../../../transport/limits.ts';
import type { LiveTopology, Topology, TopologyNode } from '../../topology.ts';
import type { KnownVersions } from '../../versions.ts';
import { incompatibilityOf, readGreeting, sendGreeting } from '../greeting.ts';

/** Longest time for the answer of a member, and the pause before the next round, in ms. */
const ANSWER_MS = 3_000;
const AGAIN_MS = 300;
/** Interval at which a node logs why it is still waiting, in ms. */
const SAY_MS = 10_000;
/** Identifies the connections of a check; a running node draws its boot epoch at random. */
const CHECK_BOOT_EPOCH = 0;

export interface BuildCheck {
  readonly platform: Platform;
  readonly log: Logger;
  readonly topology: LiveTopology;
  readonly secret: string;
  readonly known: KnownVersions;
}

/**
 * Asks each member once. Exits the process if one runs a build that this one cannot work with. Returns the members that
 * answered.
 */
export async function checkBuilds(check: BuildCheck): Promise<readonly TopologyNode[]> {
  const { topology, known, platform } = check;
  const greetings = await askOthers(check, (node) => dialMember(check, node, PURPOSES.link, readGreeting));
  return othersOf(topology).filter(({ name, host, port }, i) => {
    const greeting = greetings[i] ?? null;
    if (greeting === null) return false;
    const found = incompatibilityOf(known, known[0].number, greeting);
    if (found === null) return true;
    const message = `cannot work with ${name} at ${host}:${port}: ${found.reason}. The data in this directory is unchanged`;
    return platform.process.fatal('incompatible', message);
  });
}

/**
 * For a directory whose format is older than any version of this build. The members that cannot be reached may still
 * run the earlier build, and would need this node back. So it waits until a majority runs a compatible build, and
 * meanwhile answers the checks of other nodes that wait.
 */
export async function awaitUpgradedMajority(
  check: BuildCheck,
  listen: { readonly host: string; readonly port: number },
): Promise<void> {
  const { topology, platform, log } = check;
  if (topology.nodes.length === 1) return;
  const listener = await platform.network.listen(listen, (connection) => {
    void answer(check, connection);
  });
  let sayAtMs = platform.clock.monotonicMs();
  for (;;) {
    const upgraded = [topology.self, ...(await checkBuilds(check))];
    if (upgraded.length * 2 > topology.nodes.length) break;
    if (platform.clock.monotonicMs() >= sayAtMs) {
      sayAtMs = platform.clock.monotonicMs() + SAY_MS;
      const missing = topology.nodes.filter((node) => !upgraded.includes(node)).map(({ name }) => name);
      log.warn('this directory is converted once a majority of the members runs the new build', { missing });
    }
    await sleep(platform, AGAIN_MS);
  }
  await listener.close();
}

function othersOf({ nodes, self }: Topology): readonly TopologyNode[] {
  return nodes.filter(({ id }) => id !== self.id);
}

/** Asks all other members at once. An answer is null if the question fails, or takes too long. */
export function askOthers<T>(check: BuildCheck, ask: (node: TopologyNode) => Promise<T>): Promise<(T | null)[]> {
  const answerOf = (node: TopologyNode): Promise<T | null> =>
    within(check.platform.timers, ANSWER_MS, ask(node), null).catch((error: unknown) => {
      if (error instanceof AssertionFailure) throw error;
      check.log.debug('a member has not answered', { node: node.id, error: messageOf(error) });
      return null;
    });
  return Promise.all(
    othersOf(check.topology).map(async (node) => {
      const moved = check.topology.otherAddressOf(node);
      return (await answerOf(node)) ?? (moved === undefined ? null : answerOf({ ...node, ...moved }));
    }),
  );
}

/** Connects to a member for the duration of `read`. */
export async function dialMember<T>(
  check: BuildCheck,
  { id, host, port }: TopologyNode,
  purpose: Purpose,
  read: (channel: Channel) => Promise<T>,
): Promise<T> {
  const channel = channelOf(check, await check.platform.network.connect({ host, port, timeoutMs: ANSWER_MS }));
  try {
    await channel.dial(purpose, { node: id });
    return await read(channel);
  } finally {
    channel.close();
  }
}

async function answer(check: BuildCheck, connection: Connection): Promise<void> {
  const channel = channelOf(check, connection);
  try {
    // A running node would mistake a greeting for the start of a link.
    if ((await channel.accept()).bootEpoch === CHECK_BOOT_EPOCH) sendGreeting(channel, check.known);
    connection.end();
    check.platform.timers.after(CLOSE_GRACE_MS, () => channel.close());
  } catch (error) {
    if (error instanceof AssertionFailure) throw error;
    check.log.debug('a connection to the cluster port was refused', { error: messageOf(error) });
  }
}

function channelOf({ platform, topology, secret }: BuildCheck, connection: Connection): Channel {
  const { clock, timers, random } = platform;
  const identity = { clusterId: topology.clusterId, node: topology.self.id, bootEpoch: CHECK_BOOT_EPOCH };
  return new Channel({ connection, identity, secret, clock, timers, random });
}
