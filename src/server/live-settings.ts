/**
 * The settings that are read for each command or byte, as plain numbers that CONFIG SET keeps up to date. (Hot path:
 * read by the reader's guard, the sessions and the dispatcher.)
 */
import { SETTING_NAMES, type Settings } from '../config/live.ts';
import { type MemoryShares, memorySharesOf } from '../config/memory-shares.ts';
import { clientBytesMax } from '../config/effective-limits.ts';
import type { SettingValues } from '../config/settings.ts';
import type { RequestLimits } from '../resp/requests.ts';
import { CLIENTS_BYTES_DEFAULT } from './limits.ts';

export class LiveSettings implements RequestLimits {
  bulkBytesMax = 0;
  bufferBytesMax = 0;
  requestBytesMax = 0;
  /** Bound on the memory of all clients together. */
  clientBytesMax = CLIENTS_BYTES_DEFAULT;
  commandTimeoutMs = 0;
  /** Requests and replies of at least this size are logged; Infinity = none. */
  largeRequestBytes = Number.POSITIVE_INFINITY;
  largeReplyBytes = Number.POSITIVE_INFINITY;
  /** 0 = the latency monitor is off. */
  latencyThresholdMs = 0;
  /** The slow log and the latency monitor ignore commands below this: one comparison a command. */
  slowestOrdinaryUsec = 0;
  readonly #shares: MemoryShares;

  constructor(settings: Settings, totalMemoryBytes: number) {
    this.#shares = memorySharesOf(totalMemoryBytes);
    this.#read(settings.values);
    for (const name of SETTING_NAMES) {
      settings.onChange(name, (values) => {
        this.#read(values);
      });
    }
  }

  #read(values: SettingValues): void {
    this.bulkBytesMax = values['proto-max-bulk-len'];
    this.bufferBytesMax = values['client-query-buffer-limit'];
    const chosenBytes = clientBytesMax(values);
    this.clientBytesMax = chosenBytes ?? Math.min(CLIENTS_BYTES_DEFAULT, this.#shares.clientBytes);
    this.requestBytesMax = Math.max(this.#shares.requestBytes, Math.floor((chosenBytes ?? 0) / 2));
    this.commandTimeoutMs = values['command-timeout'];
    this.largeRequestBytes = thresholdOf(values['commandlog-request-larger-than']);
    this.largeReplyBytes = thresholdOf(values['commandlog-reply-larger-than']);
    this.latencyThresholdMs = values['latency-monitor-threshold'];
    this.slowestOrdinaryUsec = Math.min(
      thresholdOf(values['slowlog-log-slower-than']),
      this.latencyThresholdMs === 0 ? Number.POSITIVE_INFINITY : this.latencyThresholdMs * 1000,
    );
  }
}

/** -1 turns a log off. */
function thresholdOf(setting: number): number {
  return setting < 0 ? Number.POSITIVE_INFINITY : setting;
}
