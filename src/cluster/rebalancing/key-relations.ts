/**
 * Collects the related keys that this node's leaders and its coordinator have seen, and stores them in the metadata group
 * (relation-table.ts has the rules). The table names slots instead of partitions, so it survives splits and merges as
 * well as failovers and restarts.
 */
import type { Clock } from '../../base/platform.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { RelatedSpan } from '../../partition/evaluate/relations/related-keys.ts';
import { tryAgain } from '../../resp/errors.ts';
import { changeText, type SharedText } from '../metadata/shared-text.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { combined, isActive, type Relation, type RelationClock, withUses } from './relation-table.ts';

/** Rounds of the balancer for which a single request keeps its keys together. */
const ACTIVE_ROUNDS_MIN = 30;
const CONTENDED = tryAgain('other nodes are storing related keys');

export interface KeyRelationsHost {
  readonly clock: Clock;
  readonly settings: CurrentSettings<'balance-interval'>;
  readonly text: Pick<SharedText, 'text' | 'revision' | 'isCurrent' | 'refresh' | 'replace'>;
}

export class KeyRelations {
  readonly #host: KeyRelationsHost;
  readonly #startedMs: number;
  readonly #task = new SingleBackgroundTask();
  #unstored: readonly Relation[] = [];

  constructor(host: KeyRelationsHost) {
    this.#host = host;
    this.#startedMs = host.clock.monotonicMs();
  }

  add(spans: readonly RelatedSpan[]): void {
    if (spans.length === 0) return;
    const clock = this.#clock();
    const uses = spans.map((span) => ({ ...span, firstUseMs: clock.nowMs, lastUseMs: clock.nowMs }));
    this.#unstored = combined([...this.#unstored, ...uses], clock);
  }

  /** Stores what was added, in the background. If that fails or would change too little, it is kept for the next call. */
  store(): void {
    const { text } = this.#host;
    const uses = this.#unstored;
    if (uses.length === 0) return;
    const next = (): string | null => {
      const table = withUses(this.#stored(), uses, this.#clock());
      return table === null ? null : JSON.stringify(table);
    };
    if (next() === null) return;
    this.#task.run(async () => {
      await changeText(text, CONTENDED, next);
      if (this.#unstored === uses) this.#unstored = [];
    });
  }

  /** The relations that a split must respect; null until this node has fetched the table after its start. */
  active(): readonly Relation[] | null {
    const { text } = this.#host;
    if (!text.isCurrent) {
      this.#task.run(() => text.refresh());
      return null;
    }
    const clock = this.#clock();
    return combined([...this.#stored(), ...this.#unstored], clock).filter((one) => isActive(one, clock));
  }

  #stored(): readonly Relation[] {
    return JSON.parse(this.#host.text.text || '[]') as readonly Relation[];
  }

  #clock(): RelationClock {
    const { clock, settings } = this.#host;
    const activeMsMin = ACTIVE_ROUNDS_MIN * settings.values['balance-interval'];
    const isStarting = clock.monotonicMs() - this.#startedMs < activeMsMin;
    return { nowMs: Math.floor(clock.wallMs()), activeMsMin, isStarting };
  }
}
