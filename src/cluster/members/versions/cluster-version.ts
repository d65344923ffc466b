/**
 * The version of the cluster (versions.ts), as in etcd.
 *
 * Problem: during an upgrade, nodes of two builds run in one cluster, and each may be rolled back to the earlier build.
 * That build must never encounter data or messages that it would misread.
 *
 * Idea: every node says at the start of a link which versions its build knows (greeting.ts). When the leader of the
 * metadata group is connected to all members and all know a later version, it writes that version into the list of
 * members. The list changes by compare-and-swap, so no node can join unchecked in between. Without the consent of all
 * members (finalize-consent.ts), only an operator's command does that.
 *
 * - The version never decreases. A node adopts the highest one that its list, its directory or another node has.
 * - A node uses a version only after it has stored it, and has marked its directory with the version's data format.
 * - On every connection the version is sent before the first message that is written at that version, and the receiver
 *   handles nothing further until it has stored the version, too (transport/channel.ts). So a directory is marked
 *   before new data reaches it, even if its node is behind in the metadata group or has lost its disk.
 * - There is no link to a node whose build does not know the version.
 *
 * A node that is downgraded just as the decision is made is refused like any other outdated node.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Logger } from '../../../base/log.ts';
import type { Platform, TimerHandle } from '../../../base/platform.ts';
import { ReplyError } from '../../../resp/reply.ts';
import type { DataStore } from '../../../storage/data/types.ts';
import type { Channel } from '../../../transport/channel.ts';
import { REFUSALS, refused } from '../../../transport/refusals.ts';
import type { Transport } from '../../../transport/transport.ts';
import { versionsByKind } from '../../message-table.ts';
import type { LiveTopology, MemberList } from '../../topology.ts';
import { type Feature, type KnownVersions, newestOf, versionNumbered } from '../../versions.ts';
import { incompatibilityOf, readGreeting, sendGreeting, tooOldFor } from '../greeting.ts';
import { storeVersion } from './version-file.ts';
import type { FinalizeConsent } from './finalize-consent.ts';
import { fail, genericError } from '../../../resp/errors.ts';
import { sleep } from '../../../base/pause.ts';
import type { LinkVersion } from '../../../transport/connector.ts';

/** Pause before the file is written again, in ms. */
const STORE_AGAIN_MS = 1_000;
/** After a new node has met a member, it expects the remaining ones within this time, in ms. */
const MEMBERS_EXPECTED_MS = 3_000;
/** Pause between two checks while an operator waits for the new version, in ms. */
const CHECK_MS = 10;
const NOT_STORED = genericError('the upgrade is finalized, but this node has not stored that yet; check its disk');

/** What a node knows about versions when it starts. */
export interface StartingVersion {
  readonly known: KnownVersions;
  /** The data store was opened with the format of this version. */
  readonly current: number;
  /** The content of the version file; null if there is none. */
  readonly stored: number | null;
}

export interface ClusterVersionHost {
  readonly platform: Pick<Platform, 'clock' | 'disk' | 'timers' | 'process'>;
  readonly log: Logger;
  readonly dataDirectory: string;
  readonly data: Pick<DataStore, 'markFormat'>;
  readonly topology: Pick<LiveTopology, 'list' | 'self' | 'others'>;
  readonly transport: () => Pick<Transport, 'isUp' | 'upCount' | 'disconnect'>;
  readonly consent: () => Pick<FinalizeConsent, 'of'>;
  /** This node leads the metadata group, and the list of members may be written. */
  readonly mayDecide: () => boolean;
  /** See `Members.change`. */
  readonly changeMembers: (next: (list: MemberList) => MemberList | null) => Promise<void>;
}

export class ClusterVersion implements LinkVersion {
  readonly known: KnownVersions;
  readonly byKind: Uint16Array;
  readonly #host: ClusterVersionHost;
  readonly #byFeature: ReadonlyMap<Feature, number>;
  /** By node, the newest version that its build knows, as of its last link. */
  readonly #newest = new Map<NodeId, number>();
  readonly #isFirstStart: boolean;
  /** Monotonic ms until which a member without a link does not end `isRising`. */
  #expectsMembersUntilMs = Number.NEGATIVE_INFINITY;
  #current: number;
  #stored: number | null;
  /** The highest version that this node has heard of. */
  #decided: number;
  /** Set while a version is being stored, or waits for another attempt. */
  #storing: Promise<void> | null = null;
  #pause: { readonly timer: TimerHandle; readonly end: () => void } | null = null;
  #isProposing = false;
  #isClosed = false;

  constructor({ known, current, stored }: StartingVersion, host: ClusterVersionHost) {
    this.known = known;
    this.byKind = versionsByKind(known);
    this.#byFeature = new Map(known.flatMap(({ number, features }) => features.map((name) => [name, number])));
    this.#current = current;
    this.#decided = current;
    this.#stored = stored;
    this.#isFirstStart = stored === null;
    this.#host = host;
  }

  get current(): number {
    return this.#current;
  }

  has(feature: Feature): boolean {
    return (this.#byFeature.get(feature) ?? Number.POSITIVE_INFINITY) <= this.#current;
  }

  /** The newest version that the build of a node knows; 0 if the node is not connected. */
  newestAt(node: NodeId): number {
    if (node === this.#host.topology.self.id) return newestOf(this.known).number;
    return this.#host.transport().isUp(node) ? (this.#newest.get(node) ?? 0) : 0;
  }

  /**
   * True if the version is about to rise, as in the first moment of a new cluster. A new node may be ready before it
   * has all its links, so it briefly assumes that the members that it has not met have its own build.
   */
  get isRising(): boolean {
    const { platform, topology } = this.#host;
    if (topology.list.nodes.some(({ id }) => this.awaitsFinalize(id))) return false;
    const isExpecting = platform.clock.monotonicMs() < this.#expectsMembersUntilMs;
    const own = this.newestAt(topology.self.id);
    return topology.list.nodes.every(
      ({ id }) => (isExpecting ? (this.#newest.get(id) ?? own) : this.newestAt(id)) > this.#current,
    );
  }

  /** True if the node knows a later version, but lets only an operator raise it. */
  awaitsFinalize(node: NodeId): boolean {
    return this.newestAt(node) > this.#current && this.#host.consent().of(node) === false;
  }

  start(): void {
    void this.#store();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#pause?.timer.cancel();
    this.#pause?.end();
    await this.#storing;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Links

  async greet(channel: Channel, node: NodeId): Promise<void> {
    sendGreeting(channel, this.known);
    const greeting = await readGreeting(channel);
    const found = incompatibilityOf(this.known, this.#decided, greeting);
    if (found === null) {
      if (this.#isFirstStart && !this.#newest.has(node))
        this.#expectsMembersUntilMs = this.#host.platform.clock.monotonicMs() + MEMBERS_EXPECTED_MS;
      this.#newest.set(node, greeting.newestVersion);
      return;
    }
    const refusal = refused(found.reason, REFUSALS.version);
    channel.refuse(refusal);
    // A node that already works with other nodes does not exit because of a single incompatible one.
    if (found.outdated === 'this' && this.#host.transport().upCount === 0)
      this.#host.platform.process.fatal('incompatible', found.reason);
    throw refusal;
  }

  /**
   * Closes the link to a node whose build does not know the version; it may have been downgraded just before the
   * decision.
   */
  disconnectIfOutdated(node: NodeId): void {
    if (this.newestAt(node) >= this.#decided) return;
    this.#host.transport().disconnect(node, new Error(`its build does not know version ${this.#decided}`));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Following the cluster

  adopt(version: number): Promise<void> | null {
    if (version <= this.#current) return null;
    if (version > newestOf(this.known).number) throw refused(tooOldFor(this.known, version), REFUSALS.version);
    this.#decided = Math.max(this.#decided, version);
    return this.#store();
  }

  /** Call it before the node acts on a new list of members. */
  follow({ version = 0 }: MemberList): void {
    if (version > newestOf(this.known).number)
      this.#host.platform.process.fatal('incompatible', tooOldFor(this.known, version));
    void this.adopt(version);
  }

  /**
   * Resolves when the decided version is the current one. After `close` it never does, so no link continues while the
   * directory is unmarked.
   */
  async #store(): Promise<void> {
    while (this.#stored !== this.#decided) {
      if (this.#isClosed) return new Promise(() => undefined);
      this.#storing ??= this.#storeOnce(this.#decided).finally(() => {
        this.#storing = null;
      });
      await this.#storing;
    }
  }

  async #storeOnce(version: number): Promise<void> {
    const { platform, dataDirectory, data, log, topology } = this.#host;
    try {
      await storeVersion(platform.disk, dataDirectory, version);
    } catch (error) {
      log.warn('the version of the cluster was not stored', { version, error: String(error) });
      if (this.#isClosed) return;
      await new Promise<void>((end) => {
        this.#pause = { timer: platform.timers.after(STORE_AGAIN_MS, end), end };
      });
      return;
    }
    const { dataFormat } = versionNumbered(this.known, version);
    await data.markFormat(dataFormat);
    this.#stored = version;
    if (version === this.#current) return;
    log.info('the cluster has a new version', { from: this.#current, to: version, dataFormat });
    this.#current = version;
    for (const node of topology.others) this.disconnectIfOutdated(node);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Deciding

  /** Raises the version to the newest one of this build, and waits until this node uses it. Rejects with ReplyError. */
  async finalize(deadlineMs: number): Promise<void> {
    const { topology, changeMembers, platform } = this.#host;
    const newest = newestOf(this.known).number;
    await changeMembers((list) => {
      if (this.#decided === newest) return null;
      for (const { id, name } of list.nodes) {
        const obstacle = this.newestAt(id) === 0 ? 'is not connected' : 'runs an earlier release';
        if (this.newestAt(id) < newest) fail(genericError(`${name} ${obstacle}; the upgrade was not finalized`));
      }
      return this.#raised(list);
    });
    if (topology.others.length === 0) void this.adopt(newest);
    while (this.#current < newest) {
      if (this.#isClosed || platform.clock.monotonicMs() >= deadlineMs) fail(NOT_STORED);
      await sleep(platform, CHECK_MS);
    }
  }

  /** Raises the version if every member knows a later one, and consents. */
  tick(): void {
    const { topology, consent, mayDecide, changeMembers, log } = this.#host;
    const next = (list: MemberList): MemberList | null =>
      list.nodes.every(({ id }) => consent().of(id) === true) ? this.#raised(list) : this.#held(list);
    if (this.#isProposing || next(topology.list) === null || !mayDecide()) return;
    this.#isProposing = true;
    void changeMembers(next)
      .catch((error: unknown) => {
        if (!(error instanceof ReplyError)) throw error;
        log.debug('the version of the cluster was not raised yet', { error: error.reply.text });
      })
      .finally(() => {
        this.#isProposing = false;
      });
  }

  /** A list without a version gets the present one, so that nodes with empty disks do not take the cluster for new. */
  #held(list: MemberList): MemberList | null {
    const isHeld = list.nodes.length > 1 && list.nodes.some(({ id }) => this.awaitsFinalize(id));
    return isHeld && list.version === undefined ? { ...list, version: this.#current } : null;
  }

  #raised(list: MemberList): MemberList | null {
    // A node that is alone needs no list to raise its version.
    if (list.nodes.length === 1) return null;
    const version = Math.min(...list.nodes.map(({ id }) => this.newestAt(id)));
    return version > (list.version ?? this.known[0].number) ? { ...list, version } : null;
  }
}
