/**
 * Quiesces idle groups (like CockroachDB's quiescence and TiKV's hibernation).
 *
 * Problem: ticks and heartbeats cost each group the same, whether it has work or not.
 *
 * Idea: a leader that has had no request for an election timeout, and whose members all hold the whole log, tells them
 * that the group is quiesced. Its replicas get no ticks from then on. Instead, two nodes that share quiesced groups
 * send each other one *coalesced heartbeat* for all of them, as often as an idle group sends heartbeats. A replica is
 * woken by a request, a message, any other work of its core, the loss of a link, or an election timeout without a
 * coalesced heartbeat. Its core then counts the last coalesced heartbeat as an ordinary one (raft/quiesce.ts), so a
 * dead leader is replaced as soon as if the group had been awake.
 *
 * Invariants:
 * - A replica that wakes, or refuses to quiesce, tells the nodes that believe it is quiesced, and their replicas wake
 *   too. These messages are lost only with the link, and losing the link wakes all of them. So no follower stays
 *   quiesced under a leader that has resigned or was restarted.
 * - Coalesced heartbeats only delay elections. They confirm no read and renew no lease: the lease of a quiesced leader
 *   runs out.
 * - A group with a member that does not answer stays awake.
 *
 * Like ordinary heartbeats, coalesced ones carry clocks: the wall clock (partition/wall-time.ts), and the monotonic
 * clock, by which a follower continues the leader's partition time. Partition time may run a thousandth slower than
 * that, so each coalesced heartbeat carries the partition time of some groups, round-robin.
 *
 * Rejected: using the keep-alive of links as the heartbeat. It is too rare for an election timeout, and has no clocks.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

/** The partition time of a group. All times in these messages are the sender's, in whole ms. */
const GROUP_TIME = s.struct({ group: s.groupId, timeMs: s.u64 });
type GroupTime = s.Infer<typeof GROUP_TIME>;

const QUIESCED = defineMessage({
  name: 'quiesced',
  kind: 78,
  since: 3,
  schema: s.struct({ group: s.groupId, term: s.term, index: s.logIndex, timeMs: s.u64, monotonicMs: s.u64 }),
});

const AWAKE = defineMessage({ name: 'awake', kind: 79, since: 3, schema: s.list(s.groupId, s.u32) });

const COALESCED_HEARTBEAT = defineMessage({
  name: 'coalescedHeartbeat',
  kind: 80,
  since: 3,
  mayBeLost: true,
  schema: s.struct({ wallMs: s.u64, monotonicMs: s.u64, times: s.list(GROUP_TIME, s.u32) }),
});

/** Readings of partition time in one coalesced heartbeat. With the default settings, 1,000 groups take 10 s. */
const TIMES_PER_COALESCED_HEARTBEAT = 32;

export interface QuiescerHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly engine: Pick<Engine, 'replicas' | 'ticking' | 'setTicking'>;
  readonly messenger: Messenger;
  readonly electionTicks: number;
  /** Raft ticks between two coalesced heartbeats. */
  readonly idleHeartbeatTicks: number;
}

/** Another node, for as long as the current link lasts. */
class Partner {
  readonly node: NodeId;
  /** Quiesced leaders here that have a follower on that node; those whose time was sent least recently come first. */
  readonly led = new Set<Replica>();
  /** Quiesced replicas that follow it, and by how much their partition time is ahead of its monotonic clock, in ms. */
  readonly following = new Map<Replica, number>();
  /** Groups of which it must still be told that they are awake here. */
  unquiesced: GroupId[] = [];
  /** The Raft tick before it was last heard from. */
  heardTick = 0;
  /** Its monotonic clock in that message, and this node's when the message arrived, in ms. */
  sentMs = 0;
  arrivedMs = 0;
  /**
   * By how much its wall clock was ahead of this node's at its last coalesced heartbeat, in ms; null if that is not
   * known.
   */
  wallAheadMs: number | null = null;

  constructor(node: NodeId) {
    this.node = node;
  }

  get sharesQuiescedGroups(): boolean {
    return this.led.size + this.following.size > 0;
  }
}

export class Quiescer {
  readonly #host: QuiescerHost;
  readonly #partners = new Map<NodeId, Partner>();
  #ticks = 0;
  #isFlushScheduled = false;

  constructor(host: QuiescerHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.on(QUIESCED, (from, quiesced) => this.#quiescedTold(from, quiesced));
    messenger.on(AWAKE, (from, groups) => this.#awakeTold(from, groups));
    messenger.on(COALESCED_HEARTBEAT, (from, heartbeat) => this.coalescedHeartbeatTold(from, heartbeat));
    messenger.onLinkDown((node) => this.#linkDown(node));
  }

  /** Called before the replicas that are awake get this tick. */
  tick(): void {
    const { engine, messenger, electionTicks, idleHeartbeatTicks } = this.#host;
    // The shortest timeout of a follower ends with this tick.
    for (const partner of this.#partners.values())
      if (this.#ticks - partner.heardTick >= electionTicks - 1) this.#unquiesceAll(partner);
    this.#ticks++;
    for (const replica of engine.ticking) if (replica.quiescence.quietTicks >= electionTicks) this.#maybeLull(replica);
    if (this.#ticks % idleHeartbeatTicks !== 0) return;
    messenger.sendAtOnce(() => {
      for (const partner of this.#partners.values()) this.#sendCoalescedHeartbeat(partner);
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Quiescing

  #maybeLull(replica: Replica): void {
    const { messenger, platform } = this.#host;
    const { core, group, term, lastIndex: index } = replica;
    if (!isIdleLeader(replica)) return;
    const nodes = core.followers().map(({ id }) => id);
    if (!nodes.every((node) => messenger.isUp(node))) return;
    if (!core.quiesceAsLeader()) return;
    const partners = nodes.map((node) => this.#partner(node));
    const monotonicMs = Math.floor(platform.clock.monotonicMs());
    const quiesced = { group, term, index, timeMs: replica.time.now(), monotonicMs };
    for (const partner of partners) {
      // That node has just answered a heartbeat, and starts to send coalesced ones when it receives this message.
      if (!partner.sharesQuiescedGroups) {
        partner.heardTick = this.#ticks;
        partner.wallAheadMs = null;
      }
      partner.led.add(replica);
      messenger.send(partner.node, QUIESCED, quiesced);
    }
    this.#lull(replica, partners);
  }

  #quiescedTold(from: NodeId, quiesced: s.Infer<typeof QUIESCED.schema>): void {
    const { group, term, index, timeMs, monotonicMs } = quiesced;
    const partner = this.#heard(from, monotonicMs);
    const replica = this.#host.engine.replicas.get(group);
    replica?.quiescence.end();
    if (replica === undefined || replica.isMuted || !replica.core.mayQuiesceAsFollower({ leader: from, term, index })) {
      this.#tellAwake(partner, group);
      return;
    }
    partner.following.set(replica, timeMs - monotonicMs);
    this.#lull(replica, [partner]);
  }

  #lull(replica: Replica, partners: readonly Partner[]): void {
    this.#host.engine.setTicking(replica, false);
    replica.quiescence.begin(() => {
      this.#unquiesced(replica, partners);
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Coalesced heartbeats

  #sendCoalescedHeartbeat(partner: Partner): void {
    if (!partner.sharesQuiescedGroups) return;
    const { clock } = this.#host.platform;
    const times = takeTimes(partner.led);
    this.#host.messenger.send(partner.node, COALESCED_HEARTBEAT, {
      wallMs: Math.max(0, clock.wallMs()),
      monotonicMs: Math.floor(clock.monotonicMs()),
      times,
    });
  }

  coalescedHeartbeatTold(from: NodeId, heartbeat: s.Infer<typeof COALESCED_HEARTBEAT.schema>): void {
    const { wallMs, monotonicMs, times } = heartbeat;
    const partner = this.#heard(from, monotonicMs);
    partner.wallAheadMs = wallMs === 0 ? null : wallMs - this.#host.platform.clock.wallMs();
    for (const { group, timeMs } of times) {
      const replica = this.#host.engine.replicas.get(group);
      if (replica === undefined || !partner.following.has(replica)) continue;
      partner.following.set(replica, timeMs - monotonicMs);
      replica.time.heard(timeMs, replica.term, partner.arrivedMs);
    }
  }

  #heard(node: NodeId, sentMs: number): Partner {
    const partner = this.#partner(node);
    partner.heardTick = this.#ticks;
    partner.sentMs = sentMs;
    partner.arrivedMs = this.#host.platform.clock.monotonicMs();
    return partner;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waking

  #awakeTold(from: NodeId, groups: readonly GroupId[]): void {
    const { led, following } = this.#partner(from);
    for (const group of groups) {
      const replica = this.#host.engine.replicas.get(group);
      if (replica !== undefined && (led.has(replica) || following.has(replica))) replica.quiescence.end();
    }
  }

  /** The next link may lead to another process, which knows nothing of the groups that are quiesced here. */
  #linkDown(node: NodeId): void {
    const partner = this.#partners.get(node);
    if (partner === undefined) return;
    this.#unquiesceAll(partner);
    this.#partners.delete(node);
  }

  #unquiesceAll({ led, following }: Partner): void {
    for (const replica of led) replica.quiescence.end();
    for (const replica of following.keys()) replica.quiescence.end();
  }

  /** Gives the replica what heartbeats and their answers would have told it. */
  #unquiesced(replica: Replica, partners: readonly Partner[]): void {
    const { engine, platform } = this.#host;
    replica.core.unquiesce((node) => this.#ticks - this.#partner(node).heardTick);
    for (const partner of partners) {
      const { node, led, following, sentMs, arrivedMs, wallAheadMs } = partner;
      const timeAheadMs = following.get(replica);
      if (timeAheadMs !== undefined) replica.time.heard(sentMs + timeAheadMs, replica.term, arrivedMs);
      else if (wallAheadMs !== null) replica.wallTime.heard(node, platform.clock.wallMs() + wallAheadMs);
      led.delete(replica);
      following.delete(replica);
      this.#tellAwake(partner, replica.group);
    }
    engine.setTicking(replica, true);
  }

  /** Sends at the end of the tick, because a request may wake a replica while another message is being written. */
  #tellAwake(partner: Partner, group: GroupId): void {
    partner.unquiesced.push(group);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#host.platform.timers.endOfTick(() => {
      this.#isFlushScheduled = false;
      for (const one of this.#partners.values()) this.#sendAwake(one);
      this.#host.messenger.flush();
    });
  }

  #sendAwake(partner: Partner): void {
    const { unquiesced } = partner;
    if (unquiesced.length === 0) return;
    partner.unquiesced = [];
    this.#host.messenger.send(partner.node, AWAKE, unquiesced);
  }

  // -------------------------------------------------------------------------------------------------------------

  #partner(node: NodeId): Partner {
    return this.#partners.getOrInsertComputed(node, () => new Partner(node));
  }
}

function isIdleLeader(replica: Replica): boolean {
  return replica.leadership.isActive && replica.core.isIdle && !replica.members.isChanging && !replica.core.hasReady();
}

/**
 * Reads the time of the first replicas, and moves them to the end. Wakes those whose core has new work for which no
 * Ready was handled.
 */
function takeTimes(led: Set<Replica>): readonly GroupTime[] {
  const times: GroupTime[] = [];
  let left = Math.min(led.size, TIMES_PER_COALESCED_HEARTBEAT);
  for (const replica of led) {
    if (left-- === 0) break;
    led.delete(replica);
    led.add(replica);
    if (isIdleLeader(replica)) times.push({ group: replica.group, timeMs: replica.time.now() });
    else replica.quiescence.end();
  }
  return times;
}
