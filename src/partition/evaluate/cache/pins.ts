/**
 * Keeps values in memory that a request needs while its other values are being loaded. Otherwise two values that do not
 * fit into the budget together would displace each other for ever.
 *
 * The oldest of these requests may pin everything it needs, so that at least one makes progress. The others may pin
 * values only while all pinned values fit into the budget.
 */
import type { Job } from '../job.ts';
import type { ResidentKey } from './resident-key.ts';

interface Pin {
  readonly resident: ResidentKey;
  /** Size that was charged when it was pinned. */
  readonly bytes: number;
}

export class Pins {
  /** In the order in which the requests pinned their first value. */
  readonly #byJob = new Map<Job, Pin[]>();
  #bytes = 0;

  /** `limitBytes` 0 = no limit. */
  pin(job: Job, resident: ResidentKey, limitBytes: number): void {
    const pins = this.#byJob.get(job) ?? [];
    if (pins.some((pin) => pin.resident === resident)) return;
    const oldest = this.#byJob.keys().next();
    const isOldest = oldest.done === true || oldest.value === job;
    const bytes = resident.memoryBytes;
    if (!isOldest && limitBytes !== 0 && this.#bytes + bytes > limitBytes) return;
    pins.push({ resident, bytes });
    this.#byJob.set(job, pins);
    this.#bytes += bytes;
    resident.pinCount++;
  }

  has(job: Job): boolean {
    return this.#byJob.has(job);
  }

  bytesOf(job: Job, except?: ResidentKey): number {
    const pins = this.#byJob.get(job) ?? [];
    return pins.reduce((sum, { resident }) => sum + (resident === except ? 0 : resident.memoryBytes), 0);
  }

  release(job: Job): void {
    for (const { resident, bytes } of this.#byJob.get(job) ?? []) {
      resident.pinCount--;
      this.#bytes -= bytes;
    }
    this.#byJob.delete(job);
  }
}
