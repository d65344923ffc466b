/**
 * The state that the whole cluster has agreed on, as seen by an observer with access to every node at every step. It is
 * checked after each event of a node, which costs little if nothing changed.
 *
 * Rules: there is one leader per term; a new leader holds all entries committed in earlier terms; the entry committed
 * at an index is the same everywhere and never changes; commit and applied indices of a running node never fall; a node
 * never starts in a term below one that it led; equal applied indices have equal state hashes; the log contains the
 * answer to a request only once; no voter deletes an entry or a vote with its replica, unless the partition was merged;
 * a node that has lost its disks opens no replica with a vote that lacks the entries committed before the loss.
 */
import { crc32 } from '../../src/base/checksum.ts';
import type { ClusterNode } from '../../src/cluster/node/cluster-node.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { BLANK_CONF, isVoterOf } from '../../src/raft/membership.ts';
import type { ConfState } from '../../src/raft/types.ts';
import { decodeAnswers } from '../support/answers.ts';

interface Seen {
  readonly replica: Replica;
  /** The last term in which the replica was seen as leader. */
  ledTerm: number;
  term: number;
  commitIndex: number;
  appliedIndex: number;
}

interface GhostGroup {
  /** Checksum of term and data, by index. */
  readonly committed: number[];
  readonly hashes: Map<number, number>;
  readonly leaders: Map<number, string>;
  /** The last term that each node led: whatever happens to the node, its term never falls below that. */
  readonly ledTerms: Map<string, number>;
  /** The commit index when each node last lost its disks. */
  readonly lostAt: Map<string, number>;
  /** Index of the entry with a request's answer. */
  readonly answered: Map<string, number>;
  commitIndex: number;
  /** The members as of that index. */
  conf: ConfState;
  /** The latest term with a leader. */
  term: number;
}

export class Ghost {
  readonly #groups = new Map<number, GhostGroup>();
  /** The replicas of each process; after a restart they are new objects. */
  readonly #seen = new WeakMap<ClusterNode, Map<number, Seen>>();
  readonly #violation: (text: string) => void;
  /** Number of leaderships seen, over all groups. */
  leaderCount = 0;

  constructor(violation: (text: string) => void) {
    this.#violation = violation;
  }

  look(node: string, cluster: ClusterNode): void {
    const { replicas } = cluster.engine.durable;
    let all = this.#seen.get(cluster);
    if (all === undefined) {
      all = new Map();
      this.#seen.set(cluster, all);
    }
    for (const seen of all.values()) {
      const { replica } = seen;
      if (replicas.get(replica.group) === replica) this.#lookAt(node, seen);
      else if (all.delete(replica.group) && !wasMerged(replica.group, cluster)) this.#leaves(node, replica);
    }
    if (all.size === replicas.size) return;
    for (const [group, replica] of replicas) {
      if (all.has(group)) continue;
      const seen = this.#starts(node, replica);
      all.set(group, seen);
      this.#lookAt(node, seen);
    }
  }

  #leaves(node: string, replica: Replica): void {
    const group = this.#group(replica.group);
    group.ledTerms.delete(node);
    const hasNothing = replica.core.lastIndex === 0 && replica.core.isAmnesiac;
    if (isVoterOf(group.conf, replica.node) && !hasNothing)
      this.#violation(`${node} deletes its replica of group ${replica.group}, in which it votes`);
  }

  /** The node has lost its disks, so it may have forgotten its terms. */
  forget(node: string): void {
    for (const group of this.#groups.values()) {
      group.ledTerms.delete(node);
      group.lostAt.set(node, group.commitIndex);
    }
  }

  /** Those that have ever had a replica. */
  get groups(): readonly number[] {
    return [...this.#groups.keys()];
  }

  commitIndex(group: number): number {
    return this.#groups.get(group)?.commitIndex ?? 0;
  }

  #starts(node: string, replica: Replica): Seen {
    const { core, group } = replica;
    const led = this.#group(group).ledTerms.get(node) ?? 0;
    if (core.term < led) this.#violation(`${node}, group ${group}: starts in term ${core.term}, but has led ${led}`);
    const lostAt = this.#group(group).lostAt.get(node) ?? 0;
    if (!core.isAmnesiac && core.lastIndex < lostAt)
      this.#violation(`${node}, group ${group}: has a vote, but has lost the entries up to ${lostAt}`);
    return { replica, ledTerm: 0, term: 0, commitIndex: core.firstIndex - 1, appliedIndex: 0 };
  }

  #lookAt(node: string, seen: Seen): void {
    const { replica } = seen;
    const { core } = replica;
    const { term, commitIndex } = core;
    if (term !== seen.ledTerm && core.role === 'leader') {
      seen.ledTerm = term;
      this.#leads(node, replica);
    }
    // The applied index of a quarantined replica does not count, because the copy that replaces it may be older.
    const appliedIndex = replica.isQuarantined ? 0 : replica.applier.index;
    if (term === seen.term && commitIndex === seen.commitIndex && appliedIndex === seen.appliedIndex) return;
    const where = `${node}, group ${replica.group}`;
    if (term < seen.term) this.#violation(`${where}: the term fell from ${seen.term} to ${term}`);
    if (commitIndex < seen.commitIndex) this.#violation(`${where}: the commit index fell to ${commitIndex}`);
    if (appliedIndex < seen.appliedIndex && !replica.isQuarantined)
      this.#violation(`${where}: the applied index fell to ${appliedIndex}`);
    const group = this.#group(replica.group);
    for (let index = seen.commitIndex + 1; index <= commitIndex; index++) this.#committed(where, group, replica, index);
    if (appliedIndex !== seen.appliedIndex && appliedIndex !== 0) this.#applied(where, group, replica);
    if (commitIndex > group.commitIndex) {
      group.commitIndex = commitIndex;
      if (core.confIndex <= commitIndex) group.conf = core.confState;
    }
    seen.term = term;
    seen.commitIndex = commitIndex;
    seen.appliedIndex = appliedIndex;
  }

  #leads(node: string, replica: Replica): void {
    const group = this.#group(replica.group);
    const { leaders } = group;
    const { term } = replica.core;
    const known = leaders.get(term);
    if (known === node) return;
    if (known !== undefined) {
      this.#violation(`group ${replica.group} has two leaders in term ${term}: ${known} and ${node}`);
      return;
    }
    leaders.set(term, node);
    group.ledTerms.set(node, term);
    this.leaderCount++;
    // A leader that was elected late, when a later term already had a leader, may lack entries committed in that later
    // term. It commits nothing itself.
    if (term < group.term) return;
    group.term = term;
    this.#expectComplete(`${node}, group ${replica.group}`, group, replica.core);
  }

  #expectComplete(where: string, { commitIndex, committed }: GhostGroup, core: Replica['core']): void {
    const entry = core.entry(commitIndex);
    const known = committed[commitIndex];
    const isOther = entry !== undefined && known !== undefined && checksumOf(entry) !== known;
    const isHeld = core.lastIndex >= commitIndex && !isOther;
    if (!isHeld) this.#violation(`${where}: leads term ${core.term} without entry ${commitIndex}, which is committed`);
  }

  #committed(where: string, group: GhostGroup, replica: Replica, index: number): void {
    const entry = replica.core.entry(index);
    // The entry is below a newly installed snapshot.
    if (entry === undefined) return;
    const checksum = checksumOf(entry);
    const known = group.committed[index];
    if (known === checksum) return;
    if (known !== undefined) {
      this.#violation(`${where}: entry ${index} (term ${entry.term}) is committed with other bytes than elsewhere`);
      return;
    }
    group.committed[index] = checksum;
    if (entry.type !== 1 && entry.data.length > 0) this.#answers(where, group, { index, data: entry.data });
  }

  #answers(where: string, group: GhostGroup, entry: { readonly index: number; readonly data: Uint8Array }): void {
    for (const { node, epoch, counter } of decodeAnswers(entry.data)) {
      const id = `${node}:${epoch}:${counter}`;
      const known = group.answered.get(id);
      if (known !== undefined)
        this.#violation(`${where}: request ${id} is applied by entries ${known} and ${entry.index}`);
      group.answered.set(id, entry.index);
    }
  }

  #applied(where: string, group: GhostGroup, replica: Replica): void {
    const { index, state } = replica.applier;
    const known = group.hashes.get(index);
    if (known === undefined) group.hashes.set(index, state.rollingHash);
    else if (known !== state.rollingHash)
      this.#violation(`${where}: another state than elsewhere is applied at ${index}`);
  }

  #group(id: number): GhostGroup {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = {
        committed: [],
        hashes: new Map(),
        leaders: new Map(),
        ledTerms: new Map(),
        lostAt: new Map(),
        answered: new Map(),
        commitIndex: 0,
        conf: BLANK_CONF,
        term: 0,
      };
      this.#groups.set(id, group);
    }
    return group;
  }
}

function wasMerged(group: number, cluster: ClusterNode): boolean {
  const groups = cluster.partitions().map(({ id }) => id);
  return group !== 0 && !groups.includes(group) && groups.some((other) => other > group);
}

function checksumOf({ term, data }: { readonly term: number; readonly data: Uint8Array }): number {
  return crc32(data, term);
}
