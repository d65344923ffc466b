/**
 * Recognizes a Redlock client that was given the nodes of this cluster as independent servers.
 *
 * Such a client sends the same request to every node, and needs a majority of them to succeed. All its requests reach
 * one key, so only the first succeeds. The others are *refused*: they change nothing, although the key holds the very
 * value that they name. A retry, a duplicate of an idempotency key and a lock with a constant value are refused in the
 * same way, so the detector also needs one of two things that only Redlock does:
 *
 * - It gives up, and releases the lock through every node. Again only the first request changes something.
 * - It repeats the request with the same random value, each time through all nodes at once. node-redlock 5 does so, and
 *   never gives up if its retries are unlimited.
 *
 * Scripts are recognized by their arguments and their effect. The value is the last argument of a release, whereas a
 * request that takes a lock goes on to name a TTL.
 *
 * Hot path (bench: locks in compat/bench): the detector sees only writes that have changed nothing and answered nil or 0,
 * and stores nothing for ordinary contention. It has no influence on any request.
 */
import type { NodeId } from '../../../base/ids.ts';
import { latin1Of } from '../../../base/latin1.ts';
import type { Logger } from '../../../base/log.ts';
import type { Clock } from '../../../base/platform.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { firstKeyOf } from '../../../commands/framework/key-indices.ts';
import type { Namespace, Value } from '../../../values/value.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import type { KeyspaceStats } from '../../evaluate/keyspace-stats.ts';

export const SUSPECTS_MAX = 1_000;
export const WARNING_GAP_MS = 60_000;
/** Requests that arrive within this time count as sent at once. */
const ROUND_MS = 100;
/** A suspect is forgotten after this time without a refusal. */
const SUSPECT_KEPT_MS = 10_000;
/** Consecutive rounds through all nodes that show a client which never gives up. */
const FULL_ROUNDS_MIN = 4;
/** The smallest cluster in which Redlock would survive a failure. */
const NODES_MIN = 3;
const KEY_BYTES_MAX = 512;
/** Libraries draw a random value for each lock. Shorter values are constants, such as `1` or `locked`. */
const VALUE_BYTES = { min: 12, max: 128 } as const;
const RANDOM_VALUE = /^[0-9a-f]{32,}$/;

/** The nodes through which requests of one kind have arrived at once. */
class Round {
  readonly nodes = new Set<NodeId>();
  #startMs = Number.NEGATIVE_INFINITY;

  isOverFor(node: NodeId, nowMs: number): boolean {
    return nowMs - this.#startMs > ROUND_MS || this.nodes.has(node);
  }

  add(node: NodeId, nowMs: number): void {
    if (this.isOverFor(node, nowMs)) {
      this.nodes.clear();
      this.#startMs = nowMs;
    }
    this.nodes.add(node);
  }

  /** One node is not expected, because its request has succeeded and the detector sees only those that failed. */
  get hasAllButOne(): boolean {
    return this.nodes.size >= NODES_MIN - 1;
  }
}

/** A key for which a request was refused although it named the value that the key holds. */
interface Suspect {
  readonly value: string;
  readonly refusals: Round;
  readonly releases: Round;
  refusedAtMs: number;
  fullRounds: number;
}

interface DetectorHost {
  readonly clock: Clock;
  readonly log: Logger;
  readonly stats: Pick<KeyspaceStats, 'redlockFailures' | 'redlockFailedAtWallMs'>;
}

/** The keys in the memory of a leader. */
export interface HeldKeys {
  get(namespace: Namespace, key: string): Pick<ResidentKey, 'value' | 'expiresAtMs'> | undefined;
}

/** There is one for all leaders of a node. */
export class RedlockDetector {
  readonly #host: DetectorHost;
  /** By key, oldest first. */
  readonly #suspects = new Map<string, Suspect>();
  #nextWarningMs = Number.NEGATIVE_INFINITY;

  constructor(host: DetectorHost) {
    this.#host = host;
  }

  get suspectCount(): number {
    return this.#suspects.size;
  }

  /** A write that has come through `node` has changed nothing, and answered nil or 0. */
  sawNoChange({ command, argv }: Call, node: NodeId, keys: HeldKeys, namespace: Namespace): void {
    if (command.script === null && command.worksOn !== 'strings') return;
    const keyBytes = firstKeyOf(command, argv);
    if (keyBytes === undefined || keyBytes.length > KEY_BYTES_MAX) return;
    const key = latin1Of(keyBytes);
    const held = keys.get(namespace, key);
    const value = held?.value;
    const last = argv.length - 1;
    if (isLockValue(value) && held?.expiresAtMs !== 0) {
      if (argv.some((word, i) => i < last && word !== keyBytes && isWord(word, value))) this.#refused(key, value, node);
    }
    const suspect = this.#suspects.get(key);
    if (suspect !== undefined && suspect.value !== value && isWord(argv[last], suspect.value))
      this.#released(key, suspect, node);
  }

  #refused(key: string, value: string, node: NodeId): void {
    const nowMs = this.#host.clock.monotonicMs();
    const suspect = this.#suspectOf(key, value, nowMs);
    const { refusals } = suspect;
    suspect.refusedAtMs = nowMs;
    if (refusals.isOverFor(node, nowMs) && refusals.nodes.size < NODES_MIN) suspect.fullRounds = 0;
    refusals.add(node, nowMs);
    if (refusals.nodes.size !== NODES_MIN) return;
    suspect.fullRounds++;
    if (suspect.fullRounds >= FULL_ROUNDS_MIN && RANDOM_VALUE.test(value)) this.#report(key, nowMs);
  }

  #released(key: string, { refusals, releases, refusedAtMs }: Suspect, node: NodeId): void {
    const nowMs = this.#host.clock.monotonicMs();
    releases.add(node, nowMs);
    if (refusals.hasAllButOne && releases.hasAllButOne && nowMs - refusedAtMs <= SUSPECT_KEPT_MS)
      this.#report(key, nowMs);
  }

  #suspectOf(key: string, value: string, nowMs: number): Suspect {
    const known = this.#suspects.get(key);
    if (known?.value === value && nowMs - known.refusedAtMs <= SUSPECT_KEPT_MS) return known;
    this.#suspects.delete(key);
    // Clearing the map is cheaper than deleting its oldest entry each time. A Redlock client will soon show up again.
    if (this.#suspects.size >= SUSPECTS_MAX) this.#suspects.clear();
    const suspect = { value, refusals: new Round(), releases: new Round(), refusedAtMs: nowMs, fullRounds: 0 };
    this.#suspects.set(key, suspect);
    return suspect;
  }

  #report(key: string, nowMs: number): void {
    const { clock, log, stats } = this.#host;
    this.#suspects.delete(key);
    stats.redlockFailures++;
    stats.redlockFailedAtWallMs = clock.wallMs();
    if (nowMs < this.#nextWarningMs) return;
    this.#nextWarningMs = nowMs + WARNING_GAP_MS;
    log.warn('a Redlock client uses the nodes of this cluster as independent servers, and cannot get its lock', {
      key: Buffer.from(key, 'latin1').toString(),
      advice: 'Give the lock library a single client. The cluster already replicates the lock.',
    });
  }
}

function isLockValue(value: Value | undefined): value is string {
  return typeof value === 'string' && value.length >= VALUE_BYTES.min && value.length <= VALUE_BYTES.max;
}

/** Allocates nothing. */
function isWord(word: Buffer | undefined, text: string): boolean {
  if (word?.length !== text.length) return false;
  for (let i = 0; i < text.length; i++) if (word[i] !== text.charCodeAt(i)) return false;
  return true;
}
