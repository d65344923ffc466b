/** The reasons for which all sessions leave the dispatcher's fast path. */
import { type Features, NEWEST_COMMAND_FEATURE } from '../commands/framework/features.ts';
import type { Pause } from './clients/pause.ts';

/** The bits are disjoint from GATE. `firstData`: the node's first data commands may wait for the cluster version. */
export const SERVER_GATE = { loading: 256, paused: 512, monitored: 1024, firstData: 2048 } as const;

const STARTING = SERVER_GATE.loading | SERVER_GATE.firstData;

interface GateSources {
  readonly cluster: Features & { readonly isReady: boolean };
  readonly monitors: { readonly count: number };
  readonly pause: Pick<Pause, 'mode'>;
}

export class ServerGate {
  /** Bits of SERVER_GATE. */
  bits: number = STARTING;
  readonly #sources: GateSources;

  constructor(sources: GateSources) {
    this.#sources = sources;
  }

  /** Call it when the first client starts MONITOR or the last one stops, and when a pause begins or ends. */
  update(): void {
    const { monitors, pause } = this.#sources;
    this.bits &= STARTING;
    if (monitors.count > 0) this.bits |= SERVER_GATE.monitored;
    if (pause.mode !== 'none') this.bits |= SERVER_GATE.paused;
  }

  /**
   * True until the cluster has been ready once. After that, the cluster answers requests for a partition without a
   * leader.
   */
  get isLoading(): boolean {
    this.maybeEndLoading();
    return (this.bits & SERVER_GATE.loading) !== 0;
  }

  /** The housekeeping calls this too: a node's first request may come long after its start, during an election. */
  maybeEndLoading(): void {
    if ((this.bits & SERVER_GATE.loading) !== 0 && this.#sources.cluster.isReady) this.bits &= ~SERVER_GATE.loading;
    if ((this.bits & SERVER_GATE.firstData) !== 0 && this.#sources.cluster.hasFeature(NEWEST_COMMAND_FEATURE))
      this.endFirstData();
  }

  endFirstData(): void {
    this.bits &= ~SERVER_GATE.firstData;
  }
}
