/**
 * The settings that are read for each command or byte, as plain numbers that CONFIG SET keeps up to date. (Hot path:
 * read by the reader's guard, the sessions and the dispatcher.)
 */
import { SETTING_NAMES, type Settings } from '../config/live.ts';
import { type SettingValues, clientBytesMax } from '../config/settings.ts';
import type { RequestLimits } from '../resp/requests.ts';
import { CLIENTS_BYTES_DEFAULT, SLOWLOG_ENTRIES_MAX } from './limits.ts';
import type { OutputLimit } from './output-guard.ts';

export class LiveSettings implements RequestLimits {
  bulkBytesMax = 0;
  bufferBytesMax = 0;
  /** Bound on the memory of all clients together. */
  clientBytesMax = CLIENTS_BYTES_DEFAULT;
  commandTimeoutMs = 0;
  /** 0 = idle clients stay. */
  idleTimeoutMs = 0;
  outputLimitNormal: OutputLimit = { hardBytes: 0, softBytes: 0, softSeconds: 0 };
  outputLimitPubsub: OutputLimit = { hardBytes: 0, softBytes: 0, softSeconds: 0 };
  /** Commands that take at least this long are logged, µs; -1 = none. */
  slowLogUsec = -1;
  slowLogLengthMax = 0;
  /** 0 = the latency monitor is off. */
  latencyThresholdMs = 0;
  /** The slow log and the latency monitor ignore commands below this: one comparison a command. */
  slowestOrdinaryUsec = 0;

  constructor(settings: Settings) {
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
    this.clientBytesMax = clientBytesMax(values) ?? CLIENTS_BYTES_DEFAULT;
    this.commandTimeoutMs = values['command-timeout'];
    this.idleTimeoutMs = values.timeout * 1000;
    this.outputLimitNormal = values['client-output-buffer-limit'].normal;
    this.outputLimitPubsub = values['client-output-buffer-limit'].pubsub;
    this.slowLogUsec = values['slowlog-log-slower-than'];
    this.slowLogLengthMax = Math.min(values['slowlog-max-len'], SLOWLOG_ENTRIES_MAX);
    this.latencyThresholdMs = values['latency-monitor-threshold'];
    this.slowestOrdinaryUsec = Math.min(
      this.slowLogUsec < 0 ? Number.POSITIVE_INFINITY : this.slowLogUsec,
      this.latencyThresholdMs === 0 ? Number.POSITIVE_INFINITY : this.latencyThresholdMs * 1000,
    );
  }
}
