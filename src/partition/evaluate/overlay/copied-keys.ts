/**
 * Copies of the keys that a command names, all taken from the leader at one point in time. Other requests can therefore
 * change the originals while the command runs. Copying takes a few ms for a million elements, since the strings are
 * shared.
 *
 * A command that needs more than these keys throws `NotCopied`, and falls back to an ordinary evaluation.
 */
import type { Timestamp } from '../../../base/ids.ts';
import type { Random } from '../../../base/platform.ts';
import type { Call } from '../../../commands/framework/call.ts';
import type { EncodingLimits } from '../../../commands/framework/encoding-limits.ts';
import type { Features } from '../../../commands/framework/features.ts';
import { KEY_EVENTS } from '../../../commands/framework/key-events.ts';
import { keyIndices, keyNamespace, keyUse } from '../../../commands/framework/key-indices.ts';
import { type DatabaseNames, type KeyObject, NotResident, type View } from '../../../commands/framework/view.ts';
import type { ValueBlob } from '../../../values/blob.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { hasTokens } from '../../../values/lock-marks.ts';
import type { Namespace } from '../../../values/value.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { KeySource } from './key-source.ts';
import { Snapshot } from './snapshot.ts';

class NotCopied extends NotResident {
  override readonly kind = 'frozen';
}

/** The leader emits `new` when it takes over the changes, and drops the events that nobody wants. */
const EVENTS = { classes: ~KEY_EVENTS.keymiss, hasNew: false };
/** Events keep the leader's namespaces. A command that names another database needs a key that was not copied. */
const NAMES: DatabaseNames = { namespaceOf: refuse, databaseOf: (namespace) => namespace };

export class CopiedKeys extends Snapshot implements KeySource {
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  readonly readBytesMax: number | undefined;
  readonly features: Features;
  readonly ephemeral: View['ephemeral'];
  readonly endedUntilMs = this.nowMs;
  readonly events = EVENTS;
  readonly names = NAMES;
  readonly changeable = 'present';
  readonly refuse = refuse;
  /** The namespace of the command's database. */
  readonly namespace: Namespace;
  readonly #checks: (KeyName & { readonly version: Timestamp })[] = [];

  /**
   * `view` has begun an evaluation. Its methods may throw, as in any other. The elements of a collection that the
   * command only replaces are not copied.
   */
  constructor(view: View, { command, argv, database }: Call) {
    super(view);
    this.random = view.random;
    this.readBytesMax = view.readBytesMax;
    this.encodingLimits = view.encodingLimits;
    this.features = view;
    this.ephemeral = view.ephemeral;
    this.namespace = view.namespaceOf(database);
    const namespace = keyNamespace(command, this.namespace);
    const keys = keyIndices(command, argv).map((i) => (argv[i] as Buffer).toString('latin1'));
    const read = new Set(keys.filter((_, i) => !keyUse(command, argv, i).includes('OW')));
    for (const key of new Set(keys)) {
      const found = view.find(namespace, key);
      if (view.stoppedClockOf?.(namespace, key) !== undefined || hasTokens(found?.lockMark)) refuse();
      const object = found === undefined ? null : copyOf(found, read.has(key));
      this.objects.set(namespace, key, { object, version: found?.version ?? 0 });
      if (!command.isReadonly) this.#checks.push({ namespace, key, version: view.version(namespace, key) });
    }
  }

  override miss(): never {
    return refuse();
  }

  /** True if no key of a write has changed in `view` since it was copied. */
  isCurrent(view: View): boolean {
    return this.#checks.every(({ namespace, key, version }) => view.isUnchanged(namespace, key, version));
  }
}

function refuse(): never {
  throw new NotCopied();
}

/** `isRead`: the command may ask for elements; it does not if it only replaces the key. */
function copyOf({ value, expiresAtMs }: KeyObject, isRead: boolean): ValueBlob {
  if (!(value instanceof LargeCollection)) return { value, expiresAtMs };
  if (!isRead) return { value: new LargeCollection(value.type, value), expiresAtMs };
  return value.isFullyLoaded ? { value: value.copy(), expiresAtMs } : refuse();
}
