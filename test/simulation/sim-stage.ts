/** The simulated cluster as the stage of a workload. */
import type { Replica } from '../../src/partition/replica/replica.ts';
import { ErrorReply } from '../../src/resp/reply.ts';
import { openCache, openRedirectedCache } from './caching-client.ts';
import { SimClient } from './client.ts';
import { surelyUntil } from './profile.ts';
import type { WorkloadName } from './workloads/names.ts';
import { plain, type Stage } from './workloads/stage.ts';
import { balancerSettings, movesReplicas } from './topology.ts';
import { idleLeftMs, LATENESS_MAX } from './quiescence.ts';
import type { World } from './world.ts';

/** Errors that workloads expect as answers. */
const EXPECTED = /^(NOSEQ|HISTORYGONE|BUSYGROUP|NOGROUP|IDREUSED) /;

/** The trace keeps many thousand lines, and values may have megabytes. */
const TRACED_LENGTH_MAX = 2_000;

/** `home`: the node to which all clients connect, if they should not choose one. */
export function createSimStage(world: World, workload: WorkloadName, home: string | null = null): Stage {
  const { profile, scheduler, machines } = world;
  const upgraded = new Set();
  const pins = world.random.fork(`pins of ${workload}`);
  const createClient = (name: string): SimClient =>
    new SimClient(world, name, home ?? (profile.isPinned ? pins.pick(machines).name : null));
  return {
    load: profile,
    // The node that does not belong to the core loses its power; one that joins cannot be reached before.
    hasFaults: profile.faults.length > 0 || profile.isCoreFirst || world.isGrowing,
    mayHidePauses: profile.faults.includes('suspend') && profile.faults.includes('stepClock'),
    mayOutlastTimeout: profile.lateChance > 0 && 2 * LATENESS_MAX * profile.latencyMs.max >= profile.commandTimeoutMs,
    nodeCount: machines.length,
    // A replica that moves is on two nodes for a while.
    replicaCount: movesReplicas(profile) ? machines.length : Math.min(profile.replicationFactor, machines.length),
    history: profile,
    get ordersRevisions() {
      for (const machine of machines)
        if (world.running(machine)?.cluster.hasFeature('revisionOrder')) upgraded.add(machine);
      return profile.retentionMs > 0 && world.initialMembers.every((machine) => upgraded.has(machine));
    },
    zoneRankOf(host) {
      const machine = machines.find(({ name }) => name === host);
      const { zone, 'leader-zones': zones } = balancerSettings(world, machine);
      return zone && zones.split(',').includes(zone) ? zones.split(',').indexOf(zone) : Infinity;
    },
    random: world.random,
    get nowMs() {
      return scheduler.nowMs;
    },
    get isStopping() {
      return world.isStopping;
    },
    get idleLeftMs() {
      return idleLeftMs(world);
    },
    sleep: (ms) => scheduler.sleep(ms),
    after: (ms, callback) => {
      scheduler.after(ms, callback);
    },
    createClient,
    subscribe: async (name, channel, heard) => {
      const client = createClient(name);
      client.onMessage = heard;
      const outcomes = await client.pipeline([
        ['HELLO', 3],
        ['SUBSCRIBE', channel],
      ]);
      if (!client.isConnected || outcomes.some(({ kind }) => kind !== 'ok')) {
        client.disconnect();
        return null;
      }
      return {
        ping: async () => {
          if (!client.isConnected) return false;
          const [outcome] = await client.pipeline([['PING']]);
          return outcome?.kind === 'ok';
        },
        disconnect: () => {
          client.disconnect();
        },
      };
    },
    openCache: (name, { options, isRedirected }) =>
      isRedirected
        ? openRedirectedCache(
            world,
            { reader: createClient(name), listener: createClient(`${name}.listener`) },
            options,
          )
        : openCache(createClient(name), options),
    surelyUntil: (startMs, ttlMs) => surelyUntil(profile, startMs, ttlMs),
    holdersOf: (text) => holdersOf(world, text),
    get lastApartMs() {
      return world.links.lastApartMs;
    },
    get wallMs() {
      return world.wallMs;
    },
    mark: (name, times) => {
      world.mark(name, times);
    },
    ended: ({ client, request, startMs }, outcome) => {
      world.mark(outcome.kind);
      const said = outcome.kind === 'ok' ? JSON.stringify(plain(outcome.reply)) : outcome.error;
      world.noteClient(said.length);
      const { kind } = outcome;
      traceOperation(world, { client, startMs, kind, words: request.map(shortened), said: shortened(said) });
      const error =
        outcome.kind !== 'ok' ? outcome.error : outcome.reply instanceof ErrorReply ? outcome.reply.text : '';
      if (error === '') return;
      const text = error.replace(/\d+/g, '#').slice(0, 40);
      world.mark(`${outcome.kind === 'ok' ? 'refused' : outcome.kind}: ${text}`);
      // An error about the request or the server itself would otherwise count as an answer.
      if (outcome.kind === 'ok' && !EXPECTED.test(error))
        world.violation('replies', `${request.join(' ')} was answered with ${error}`);
    },
    violation: (text) => {
      world.violation(workload, text);
    },
  };
}

/** A function of its own, so that the kept line holds nothing else of the operation. */
function traceOperation(
  world: World,
  {
    client,
    startMs,
    kind,
    words,
    said,
  }: { client: string; startMs: number; kind: string; words: string[]; said: string },
): void {
  world.traceLater(() => `${client} ${words.join(' ')} (since ${startMs.toFixed(2)}) -> ${kind} ${said}`);
}

/** A copy of the beginning: a slice would keep the whole string in memory. */
function shortened(word: string | number): string {
  const text = String(word);
  return text.length <= TRACED_LENGTH_MAX ? text : `${Buffer.from(text.slice(0, TRACED_LENGTH_MAX)).toString()}…`;
}

/**
 * Counts replicas with the write. Nodes that are down or starting may hold anything; those that lost a disk may have
 * held it.
 */
function holdersOf(world: World, text: string): number {
  for (const group of world.groups.slice(1)) {
    const replicas = world.machines.map((machine) => world.running(machine)?.cluster.engine.replicas.get(group));
    // A former leader may hold an uncommitted attempt of its own: the write is at the index where most replicas hold
    // it.
    const indices = new Set(replicas.map((replica) => indexOf(replica, text)).filter((found) => found > 0));
    if (indices.size === 0) continue;
    const unseen = world.machines.filter(
      (machine) => machine.hasBeenWiped || world.running(machine) === undefined,
    ).length;
    const holding = [...indices].map(
      (index) => replicas.filter((replica) => replica !== undefined && holds(replica.core, { index, text })).length,
    );
    return unseen + Math.max(...holding) - 1;
  }
  return Number.POSITIVE_INFINITY;
}

/** Number of entries to search, from the newest on. */
const ENTRIES_MAX = 300;

function indexOf(replica: Replica | undefined, text: string): number {
  if (replica === undefined) return 0;
  const { core } = replica;
  const first = Math.max(core.firstIndex, core.lastIndex - ENTRIES_MAX);
  for (let index = core.lastIndex; index >= first; index--) {
    if (Buffer.from(core.entry(index)?.data ?? []).includes(text)) return index;
  }
  return 0;
}

function holds(core: Replica['core'], { index, text }: { readonly index: number; readonly text: string }): boolean {
  if (core.firstIndex > index) return true;
  // The leader is taken off the count, also if its followers have synced the entry before it.
  const isCounted = core.durableIndex >= index || core.role === 'leader';
  return isCounted && Buffer.from(core.entry(index)?.data ?? []).includes(text);
}
