/**
 * Adapts the pauses of clients to the machine. A hundred clients with fixed pauses ask for several times what two cores
 * can serve, and every round trip then waits behind all of them. Transactions on one key commit one after the other and
 * need several round trips each, so their queue alone would use up the command timeout, and no fault would be to blame.
 *
 * So clients pause for a multiple of the median latency. The nodes stay busy, but only a few requests wait at a time.
 * A request that starves still times out, because pauses lie only between requests.
 */
import type { Timeline } from './timeline.ts';

/** The longest mean pause of a client, in ms. It keeps enough load while links are slow. */
const THINK_MAX_MS = 700;
/** The mean pause, in median latencies. */
const THINK_LATENCIES = 12;
/** Number of recent requests from which the median is taken. */
const SAMPLE_COUNT = 100;

export class Pacing {
  readonly #timeline: Pick<Timeline, 'history'>;

  constructor(timeline: Pick<Timeline, 'history'>) {
    this.#timeline = timeline;
  }

  /** The mean pause between two requests of a client. Nodes that have just started are slow. */
  get thinkMs(): number {
    const latencies = this.#timeline.history
      .slice(-SAMPLE_COUNT)
      .filter(({ isTrouble }) => !isTrouble)
      .map(({ startMs, endMs }) => endMs - startMs)
      .sort((a, b) => a - b);
    const medianMs = latencies[latencies.length >> 1] ?? Number.POSITIVE_INFINITY;
    return Math.min(THINK_MAX_MS, THINK_LATENCIES * medianMs);
  }
}
