/** Puts the keyspace events of an evaluation into its outbox, if their class is in demand (event-demand.ts). */
import { KEY_EVENTS, type KeyEventName } from '../../commands/framework/key-events.ts';
import { DATABASE_COUNT, type Namespace } from '../../values/value.ts';
import type { Outbox } from './outbox.ts';
import type { ResidentKey } from './cache/resident-key.ts';

export class EventFilter {
  /** Classes of events that this evaluation emits; 0: none. */
  classes = 0;
  readonly #outbox: Outbox;
  readonly #databaseOf: (namespace: Namespace) => number;

  constructor(outbox: Outbox, databaseOf: (namespace: Namespace) => number) {
    this.#outbox = outbox;
    this.#databaseOf = databaseOf;
  }

  emit(name: KeyEventName, namespace: Namespace, key: string): void {
    if (this.classes === 0) return;
    const eventClass = KEY_EVENTS[name];
    // Locks and sequences are not Redis keys.
    if ((this.classes & eventClass) === 0 || namespace >= DATABASE_COUNT) return;
    this.#outbox.addEvent({ eventClass, name, database: this.#databaseOf(namespace), key });
  }

  /** The key gets a value. A command that does not look the key up may replace one that has expired. */
  emitNew(namespace: Namespace, key: string, present: ResidentKey | undefined, nowMs: number): void {
    if (this.classes === 0) return;
    const isThere = present?.value !== undefined;
    const hasExpired = isThere && present.expiresAtMs !== 0 && present.expiresAtMs <= nowMs;
    if (hasExpired) this.emit('expired', namespace, key);
    if (hasExpired || !isThere) this.emit('new', namespace, key);
  }
}
