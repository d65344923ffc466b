/**
 * Turns the directories of stopped nodes into the entries of a backup, from which a new node is loaded as by a restore.
 *
 * Problem. When a majority of a group is lost, Raft must not make progress, because the survivors may lack acknowledged
 * writes. An operator may decide to continue with what is left.
 *
 * Idea. None of the old cluster's identity survives: no member, term or log. So a lost node that returns cannot disturb
 * the new cluster, and splits, merges and moves that were under way need not be finished.
 *
 * 1. Each replica is brought to the end of its log, in a copy of its store (replay.ts).
 * 2. Each slot is taken from the most advanced replica (ranges.ts).
 * 3. Prepared transactions are settled (transactions.ts).
 * 4. The records are read (range-reader.ts), and tokens and sequences are advanced (tokens.ts, backup/token-margin.ts).
 */
import { advanced, durableTokenFloor } from '../backup/token-margin.ts';
import type { Entries } from '../backup/chunks.ts';
import { mustExist } from '../base/assert.ts';
import { KahunaError } from '../base/errors.ts';
import { METADATA_GROUP } from '../base/ids.ts';
import type { Platform } from '../base/platform.ts';
import { generationSpecs } from '../cluster/metadata/shared-text.ts';
import { LiveTopology, type MemberList } from '../cluster/topology.ts';
import { decodeContent, type Entry } from '../partition/records/backup/entries.ts';
import { readOpenTransactions } from '../partition/records/open-transactions.ts';
import { METADATA_SLOT } from '../storage/data/keys.ts';
import type { LogIdentity } from '../storage/log/types.ts';
import { isFloorName } from '../values/locks/floors.ts';
import { allocate, Sequence } from '../values/sequences/sequence.ts';
import { SEQUENCE_NAMESPACE } from '../values/value.ts';
import { differentClusters, membersOf, mustShareHistory, type Outline, outlineOf } from './old-cluster.ts';
import { RangeReader } from './range-reader.ts';
import { chooseRanges, type Range } from './ranges.ts';
import { readerOf, readSharedText } from './readers.ts';
import { Replay, type Unusable } from './replay.ts';
import { Listing, type RangeReport, type Report } from './report.ts';
import { openSurvivor, readIdentity, reading, readLogs, type Source, type Survivor } from './survivor.ts';
import { ephemeralTokenFloor } from './tokens.ts';
import { type Participant, settle } from './transactions.ts';

export interface SalvageOptions extends Pick<Platform, 'clock' | 'timers'> {
  /** The number of values that each sequence skips. */
  readonly advance: number;
  /** Needed only if the directories do not reveal it (old-cluster.ts). */
  readonly oldPartitions?: number | undefined;
  /** Takes all entries. */
  readonly load: (entries: Entries) => Promise<void>;
}

interface Found {
  readonly members: MemberList;
  readonly ranges: readonly Range[];
  readonly unusable: readonly Unusable[];
}

/** Rejects with KahunaError 'RECOVERY' if the directories cannot be used, and with the errors of `load`. */
export async function salvage(sources: readonly Source[], options: SalvageOptions): Promise<Report> {
  const identities = await identitiesOf(sources);
  const survivors: Survivor[] = [];
  try {
    const outlines: Outline[] = [];
    for (const [source, identity] of identities) {
      await reading(source, async () => {
        const logs = await readLogs(source, identity);
        const survivor = await openSurvivor(source, identity, logs);
        survivors.push(survivor);
        outlines.push(await outlineOf(survivor, logs, options.timers));
      });
    }
    return await copyRanges(await replayAll(outlines, options), options);
  } finally {
    for (const { data } of survivors) await data.close();
  }
}

async function identitiesOf(sources: readonly Source[]): Promise<ReadonlyMap<Source, LogIdentity>> {
  const identities = new Map<Source, LogIdentity>();
  for (const source of sources) {
    const identity = await reading(source, () => readIdentity(source));
    for (const [other, { clusterId }] of identities)
      if (clusterId !== identity.clusterId)
        throw differentClusters(other.name, source.name, 'their cluster ids differ');
    identities.set(source, identity);
  }
  return identities;
}

async function replayAll(outlines: readonly Outline[], { oldPartitions }: SalvageOptions): Promise<Found> {
  const members = await membersOf(outlines, oldPartitions);
  const topology = new LiveTopology(members, mustExist(members.nodes[0], 'a cluster has members').name, false);
  const replays: Replay[] = [];
  for (const { survivor } of outlines) {
    await reading(survivor, async () => {
      const logs = await readLogs(survivor, survivor.identity);
      for (const other of outlines) mustShareHistory(survivor, logs, other);
      const replay = new Replay(survivor, (group) => topology.firstSpan(group));
      await replay.run(logs);
      replays.push(replay);
    });
  }
  const ranges = chooseRanges(replays.flatMap(({ replicas }) => replicas));
  const unusable = replays.flatMap((replay) => replay.unusable);
  if (ranges.every(({ replica }) => replica === null)) {
    const reasons = unusable
      .slice(0, 3)
      .map(({ directory, group, reason }) => `; group ${group} in ${directory}: ${reason}`);
    throw new KahunaError('RECOVERY', `no directory holds a replica that can be used${reasons.join('')}`);
  }
  return { members, ranges, unusable };
}

async function copyRanges({ members, ranges, unusable }: Found, options: SalvageOptions): Promise<Report> {
  const { clock, timers, advance } = options;
  const metadata = mustExist(ranges.at(-1), 'the last range is that of the metadata');
  const participants: Participant[] = [];
  for (const [replica, isComplete] of new Map(ranges.map((range) => [range.replica, range.isComplete]))) {
    if (replica === null || replica.group === METADATA_GROUP) continue;
    const { survivor, slots } = replica;
    const stored = await reading(survivor, () =>
      readOpenTransactions(survivor.data, readerOf(replica, timers), slots.first),
    );
    participants.push({ replica, isComplete, stored });
  }
  const settlement = settle(participants, members);
  const newest = Math.max(...ranges.map(({ replica }) => replica?.state.lastTimestamp ?? 0));
  const durable = durableTokenFloor(clock.wallMs(), newest);
  const generation = readSharedText(metadata.replica, generationSpecs, timers).text;
  // Without the metadata, nothing shows how far an earlier recovery or restore has raised the ephemeral tokens.
  const tokens = { durable, ephemeral: metadata.replica === null ? durable : ephemeralTokenFloor(generation) };

  const damaged: Report['damaged'] = new Listing();
  async function* stored(): Entries {
    for (const { replica, ...slots } of ranges) {
      if (replica === null) continue;
      const { survivor, state } = replica;
      yield* new RangeReader({
        store: survivor.store,
        reader: readerOf(replica, timers),
        state,
        slots,
        writes: settlement.writes.get(replica) ?? [],
        wallAheadMs: members.nodes.length === 1 ? survivor.timeLagMs : 0,
        onDamage: (slot, key) => damaged.add({ directory: survivor.name, slot, key }),
      }).entries();
    }
  }
  let keys = 0;
  const exhausted = new Listing<string>();
  async function* counted(entries: Entries): Entries {
    for await (const entry of entries) {
      if (entry.subkey === '' && entry.slot !== METADATA_SLOT && !isFloorName(entry.key)) keys++;
      if (isExhaustedSequence(entry)) exhausted.add(entry.key);
      yield entry;
    }
  }
  await options.load(counted(advanced(stored(), advance, tokens.durable, tokens.ephemeral)));

  return {
    keys,
    ranges: ranges.slice(0, -1).map((range) => ({ firstSlot: range.first, lastSlot: range.last, ...reportOf(range) })),
    metadata: reportOf(metadata),
    unusable,
    transactions: {
      committed: settlement.committedCount,
      aborted: settlement.abortedCount,
      undecided: new Listing(settlement.undecided),
      partial: new Listing(settlement.partial),
    },
    damaged,
    tokens,
    sequences: { advance, exhausted },
  };
}

function isExhaustedSequence({ namespace, body }: Entry): boolean {
  const content = namespace === SEQUENCE_NAMESPACE ? decodeContent(body) : null;
  if (content?.kind !== 'whole' || !(content.value instanceof Sequence)) return false;
  return allocate(content.value, { count: null, id: null, nowMs: 0 }) === 'exhausted';
}

function reportOf({ replica, isComplete }: Range): RangeReport {
  if (replica === null) return { state: 'missing', source: null };
  const { survivor, group, last, state, uncommittedCount, isQuarantined } = replica;
  return {
    state: isComplete ? 'complete' : 'uncertain',
    source: {
      directory: survivor.name,
      partition: group,
      term: last.term,
      index: last.index,
      timeMs: state.timeMs,
      uncommittedEntries: uncommittedCount,
      isQuarantined,
    },
  };
}
