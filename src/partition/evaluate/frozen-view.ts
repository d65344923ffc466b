/**
 * The view of a long read: copies of the large collections that the command names, all taken at one point in time.
 * Other requests can therefore change the originals meanwhile. Copying takes a few ms for a million elements, since the
 * strings are shared.
 *
 * The view holds only these keys. A command that needs more throws `NotFrozen`, and falls back to an ordinary
 * evaluation.
 */
import type { Random } from '../../base/platform.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import { keyIndices, keyNamespace, keyUse } from '../../commands/framework/key-indices.ts';
import { type KeyObject, NotResident, type PastView, type View } from '../../commands/framework/view.ts';
import type { ErrorReply, Protocol } from '../../resp/reply.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import { RequestAborted } from './evaluation-interrupts.ts';
import type { EvaluationView } from './evaluation-view.ts';
import type { JobCall } from './job.ts';

/** The command needs something that the view has not copied. */
class NotFrozen extends NotResident {
  override readonly kind = 'frozen';
}

export class FrozenView implements View {
  readonly nowMs: number;
  readonly wallMs: number;
  readonly timestamp: number;
  readonly revision: number;
  readonly random: Random;
  readonly ephemeral: View['ephemeral'];
  readonly encodingLimits: EncodingLimits;
  readonly protocol: Protocol;
  countsLookups = false;
  readonly script = null;
  /** The caller drives the evaluation step by step. */
  readonly mayPause = true;
  readonly isPauseDue = true;
  readonly mayWait = false;
  readonly waits = 0;
  readonly remembered = '';
  readonly firstRunMs: number;
  readonly namespace: Namespace;
  hits = 0;
  misses = 0;
  readonly #wallAheadMs: number;
  protected readonly objects = new Map<string, KeyObject | undefined>();

  /**
   * `view` has begun an evaluation. Its methods may throw, as in any other. The elements of a collection that the
   * command only replaces are not copied.
   */
  constructor(view: EvaluationView, call: JobCall, protocol: Protocol) {
    this.nowMs = view.nowMs;
    this.wallMs = view.wallMs;
    this.timestamp = view.timestamp;
    this.revision = view.revision;
    this.random = view.random;
    this.encodingLimits = view.encodingLimits;
    this.protocol = protocol;
    this.firstRunMs = view.firstRunMs;
    this.#wallAheadMs = view.wallAheadOf();
    this.ephemeral = view.ephemeral;
    this.namespace = view.namespaceOf(call.database);
    const namespace = keyNamespace(call.command, this.namespace);
    const keys = keyIndices(call.command, call.argv).map((i) => (call.argv[i] as Buffer).toString('latin1'));
    const read = new Set(keys.filter((_, i) => !keyUse(call.command, call.argv, i).includes('OW')));
    for (const key of new Set(keys)) {
      const found = view.find(namespace, key);
      this.objects.set(nameOf(namespace, key), found === undefined ? undefined : frozen(found, read.has(key)));
    }
  }

  nowOf(): number {
    return this.nowMs;
  }

  endedUntil(): number {
    return this.nowMs;
  }

  wallAheadOf(): number {
    return this.#wallAheadMs;
  }

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const name = nameOf(namespace, key);
    if (!this.objects.has(name)) refuse();
    const found = this.objects.get(name);
    if (this.countsLookups && found === undefined) this.misses++;
    else if (this.countsLookups) this.hits++;
    return found;
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    return this.find(namespace, key);
  }

  expect(): void {
    // All keys are here.
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    return this.allElements(namespace, key).find(name) ?? undefined;
  }

  allElements(namespace: Namespace, key: string): LargeCollection {
    const value = this.objects.get(nameOf(namespace, key))?.value;
    return value instanceof LargeCollection && value.isFullyLoaded ? value : refuse();
  }

  /** Its commands change nothing. */
  readonly notify: View['notify'] = () => undefined;

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  get past(): PastView {
    return refuse();
  }

  readonly touch = refuse;
  readonly version = refuse;
  readonly isUnchanged = refuse;
  readonly put: View['put'] = refuse;
  readonly remove: View['remove'] = refuse;
  readonly setElement: View['setElement'] = refuse;
  readonly setElementState: View['setElementState'] = refuse;
  readonly run = refuse;
  readonly beforeAllKeys = refuse;
  readonly randomKey = refuse;
  readonly keyCount = refuse;
  readonly expiring = refuse;
  readonly scan = refuse;
  readonly namespaceOf = refuse;
  readonly databaseOf = refuse;
  readonly swap = refuse;
  readonly flush = refuse;
  readonly savepoint = refuse;
  readonly rollback = refuse;
  readonly publish = refuse;
  readonly waitFor = refuse;
  readonly waitForAny = refuse;
  readonly waiterCount = refuse;
}

export function refuse(): never {
  throw new NotFrozen();
}

export function nameOf(namespace: Namespace, key: string): string {
  return `${namespace}:${key}`;
}

/** `isRead`: the command may ask for elements; it does not if it only replaces the key. */
function frozen(
  { value, expiresAtMs, version, memoryBytes, accessedAtSeconds }: KeyObject,
  isRead: boolean,
): KeyObject {
  if (isRead && value instanceof LargeCollection && !value.isFullyLoaded) refuse();
  const copy = value instanceof LargeCollection ? copyOf(value, isRead) : value;
  return { value: copy, expiresAtMs, version, memoryBytes, accessedAtSeconds };
}

function copyOf(collection: LargeCollection, isRead: boolean): LargeCollection {
  return isRead ? collection.copy() : new LargeCollection(collection.type, collection);
}
