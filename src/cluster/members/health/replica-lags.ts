/**
 * Tells all nodes which replicas are behind, and how they progress, for operators and rolling restarts.
 *
 * A leader reports the connected followers that lack entries. A replica reports itself while it installs a snapshot or
 * applies entries, which its leader cannot see. Nothing is sent while all replicas keep up.
 */
import type { GroupId, LogIndex, NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import type { FollowerProgress } from '../../../raft/progress.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { LAG_PHASES, type ReplicaLag } from '../../status.ts';
import type { FlowControl } from './flow-control.ts';

const REPLICA_LAGS = defineMessage({
  name: 'replicaLags',
  kind: 171,
  since: 'advisory',
  schema: s.list(
    s.struct({
      group: s.groupId,
      node: s.nodeId,
      phase: s.enumeration(LAG_PHASES),
      percent: s.u8,
      secondsLeft: s.nullable(s.u64),
    }),
  ),
});

/** A follower is behind if it lacks an entry that was committed at the previous look. */
const LOOK_MS = 1_000;

export interface ReplicaLagsHost {
  readonly node: NodeId;
  readonly messenger: Messenger;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly flow: Pick<FlowControl, 'isBehind'>;
  /** What is left of a snapshot, in any unit; undefined if none is being sent or installed. */
  readonly leftToSend: (group: GroupId, to: NodeId) => number | undefined;
  readonly leftToInstall: (group: GroupId) => number | undefined;
  readonly awaitsSnapshot: (follower: FollowerProgress) => boolean;
}

interface Work extends Pick<ReplicaLag, 'group' | 'node' | 'phase'> {
  readonly left: number;
}

export class ReplicaLags {
  readonly #host: ReplicaLagsHost;
  /** By the reporting node. */
  readonly #reports = new Map<NodeId, readonly ReplicaLag[]>();
  /** The first phase of each replica in these reports. */
  #byReplica: ReadonlyMap<string, ReplicaLag> = new Map();
  /** For each phase in progress, the most that was left of it, and when. */
  #peaks = new Map<string, { readonly left: number; readonly atMs: number }>();
  /** What the previous look found. */
  readonly #before = new WeakMap<Replica, { readonly commitIndex: LogIndex; readonly ofFollowers: readonly Work[] }>();
  #lookedMs = Number.NEGATIVE_INFINITY;

  constructor(host: ReplicaLagsHost) {
    this.#host = host;
    host.messenger.on(REPLICA_LAGS, (from, lags) => this.#take(from, lags));
    host.messenger.onLinkUp((node) => {
      const own = this.#reports.get(host.node) ?? [];
      if (own.length > 0) host.messenger.send(node, REPLICA_LAGS, own);
    });
    host.messenger.onLinkDown((node) => this.#take(node, []));
  }

  /** One item for each replica, with the first of its phases. */
  get all(): readonly ReplicaLag[] {
    return [...this.#byReplica.values()];
  }

  phaseOf(group: GroupId, node: NodeId): ReplicaLag['phase'] | undefined {
    return this.#byReplica.get(`${group} ${node}`)?.phase;
  }

  #take(from: NodeId, report: readonly ReplicaLag[]): void {
    const lags = [...this.#reports.set(from, report).values()].flat();
    lags.sort((a, b) => a.node - b.node || LAG_PHASES.indexOf(b.phase) - LAG_PHASES.indexOf(a.phase));
    this.#byReplica = new Map(lags.map((lag) => [`${lag.group} ${lag.node}`, lag]));
  }

  look(): void {
    const { node, messenger, replicas } = this.#host;
    const nowMs = messenger.platform.clock.monotonicMs();
    if (nowMs - this.#lookedMs < LOOK_MS) return;
    this.#lookedMs = nowMs;
    const work = [...replicas.values()].flatMap((replica) => [...this.#workOf(replica)]);
    if (work.length + this.#peaks.size === 0) return;
    const lags = this.#estimate(work, nowMs);
    this.#take(node, lags);
    for (const other of messenger.connected) messenger.send(other, REPLICA_LAGS, lags);
  }

  *#workOf(replica: Replica): Generator<Work, void, undefined> {
    const { node, flow, leftToInstall } = this.#host;
    const { group, commitIndex, applier, core } = replica;
    const uninstalled = leftToInstall(group);
    if (uninstalled !== undefined) yield { group, node, phase: 'installing a snapshot', left: uninstalled };
    if (applier.pendingBytes > 0 && flow.isBehind(node))
      yield { group, node, phase: 'applying the log', left: applier.pendingBytes };
    const before = this.#before.get(replica);
    const ofFollowers = [...this.#workOfFollowers(replica, before?.commitIndex ?? 0)];
    this.#before.set(replica, { commitIndex, ofFollowers });
    // A former leader repeats its report once, because the next leader needs a look of its own.
    yield* core.role === 'leader' ? ofFollowers : (before?.ofFollowers ?? []);
  }

  *#workOfFollowers({ group, commitIndex, core }: Replica, dueIndex: LogIndex): Generator<Work, void, undefined> {
    const { messenger, leftToSend, awaitsSnapshot } = this.#host;
    for (const follower of core.followers()) {
      const { id, next, state } = follower;
      // A new leader knows only what its followers have rejected.
      const match = follower.match === 0 && state === 'probe' ? next - 1 : follower.match;
      const isBehind = match < dueIndex && messenger.isUp(id);
      const unsent = leftToSend(group, id) ?? (isBehind && awaitsSnapshot(follower) ? 1 : undefined);
      if (unsent !== undefined) yield { group, node: id, phase: 'receiving a snapshot', left: unsent };
      else if (isBehind) yield { group, node: id, phase: 'receiving the log', left: commitIndex - match };
    }
  }

  #estimate(work: readonly Work[], nowMs: number): readonly ReplicaLag[] {
    const earlier = this.#peaks;
    this.#peaks = new Map();
    return work.map(({ left, ...lag }) => {
      const name = `${lag.group} ${lag.node} ${lag.phase}`;
      const before = earlier.get(name);
      const peak = before === undefined || left >= before.left ? { left, atMs: nowMs } : before;
      this.#peaks.set(name, peak);
      const done = peak.left - left;
      if (done === 0) return { ...lag, percent: 0, secondsLeft: null };
      const secondsLeft = Math.ceil(((nowMs - peak.atMs) * left) / done / 1_000);
      return { ...lag, percent: Math.floor((100 * done) / peak.left), secondsLeft };
    });
  }
}
