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
  readonly #committed = new WeakMap<Replica, LogIndex>();
  #lookedMs = Number.NEGATIVE_INFINITY;

  constructor(host: ReplicaLagsHost) {
    this.#host = host;
    host.messenger.on(REPLICA_LAGS, (from, lags) => this.#take(from, lags));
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
    const { node, messenger, flow, leftToSend, leftToInstall, awaitsSnapshot } = this.#host;
    const { group, commitIndex, applier, core } = replica;
    const uninstalled = leftToInstall(group);
    if (uninstalled !== undefined) yield { group, node, phase: 'installing a snapshot', left: uninstalled };
    if (applier.pendingBytes > 0 && flow.isBehind(node))
      yield { group, node, phase: 'applying the log', left: applier.pendingBytes };
    const dueIndex = this.#committed.get(replica) ?? 0;
    // A new leader does not know yet what its followers have.
    this.#committed.set(replica, core.role === 'leader' ? commitIndex : 0);
    for (const follower of core.followers()) {
      const { id, match } = follower;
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
