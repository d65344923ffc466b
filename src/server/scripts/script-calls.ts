/**
 * Counts the commands that scripts call, under the same names as those of clients, and shows them to MONITOR. A run
 * that is evaluated again from its start counts once. Hot path: `ended` runs once per command that a script calls.
 */
import type { Clock } from '../../base/platform.ts';
import type { CommandCounter } from '../../commands/scripts/script-lookup.ts';
import type { ScriptCallCounter } from '../../commands/scripts/script-runner.ts';
import type { CommandTable } from '../command-table.ts';
import { MONITOR_SCRIPT_BYTES_MAX } from '../limits.ts';
import { monitorLine, type Monitors } from '../observe/monitor.ts';
import { CommandStats, type ServerStats } from '../observe/stats.ts';

interface Target {
  readonly table: CommandTable;
  readonly stats: ServerStats;
  readonly monitors: Monitors;
}

/** The calls of one command in the present run. */
class Counter implements CommandCounter {
  readonly name: string;
  readonly ofRun = new CommandStats();
  /** The command's statistics in the table; undefined until they are first needed. */
  total: CommandStats | undefined;
  readonly #clock: Clock;
  readonly #called: Counter[];

  /** The counter adds itself to `called` at the first call of each run. */
  constructor(name: string, clock: Clock, called: Counter[]) {
    this.name = name;
    this.#clock = clock;
    this.#called = called;
  }

  ended(startedMs: number, isFailed: boolean): void {
    this.#stats().recordCall((this.#clock.monotonicMs() - startedMs) * 1_000, isFailed);
  }

  refused(): void {
    this.#stats().rejected++;
  }

  #stats(): CommandStats {
    const { ofRun } = this;
    if (ofRun.calls + ofRun.rejected === 0) this.#called.push(this);
    return ofRun;
  }
}

export class ScriptCalls implements ScriptCallCounter {
  readonly #clock: Clock;
  /**
   * Calls of the present run, by full upper-case name of the command. The counters are reused, since a new histogram is
   * expensive.
   */
  readonly #counters = new Map<string, Counter>();
  /** The commands that the present run has called. */
  readonly #called: Counter[] = [];
  #target: Target | null = null;
  /** Lines of the present run for MONITOR. */
  #lines: string[] = [];
  #lineBytes = 0;
  #linesLeftOut = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called once. Before that, nothing is counted. */
  countInto(target: Target): void {
    this.#target = target;
  }

  nowMs(): number {
    return this.#clock.monotonicMs();
  }

  counterOf(name: string): CommandCounter {
    const counter = this.#counters.get(name) ?? new Counter(name, this.#clock, this.#called);
    this.#counters.set(name, counter);
    return counter;
  }

  get isWatched(): boolean {
    return this.#target !== null && this.#target.monitors.count > 0;
  }

  watched(name: string, argv: readonly Buffer[], database: number): void {
    if (this.#lineBytes > MONITOR_SCRIPT_BYTES_MAX) {
      this.#linesLeftOut++;
      return;
    }
    const entry = this.#target?.table.findByFullName(name);
    const line = monitorLine({ source: `${database} lua`, wallMs: this.#clock.wallMs() }, entry, argv);
    this.#lines.push(line);
    this.#lineBytes += line.length;
  }

  endRun(isKept: boolean): void {
    if (this.#lines.length > 0) this.#endLines(isKept);
    const target = isKept ? this.#target : null;
    for (let counter = this.#called.pop(); counter !== undefined; counter = this.#called.pop()) {
      if (target !== null) {
        target.stats.commandsProcessed += counter.ofRun.calls;
        counter.total ??= target.table.findByFullName(counter.name)?.stats;
      }
      if (target === null || counter.total === undefined) counter.ofRun.reset();
      else counter.total.takeFrom(counter.ofRun);
    }
  }

  #endLines(isKept: boolean): void {
    const lines = this.#lines;
    if (this.#linesLeftOut > 0) {
      const [start = ''] = (lines.at(-1) ?? '').split(' "', 1);
      lines.push(`${start} "... (${this.#linesLeftOut} more calls)"`);
    }
    if (isKept) for (const line of lines) this.#target?.monitors.show(line);
    this.#lines = [];
    this.#lineBytes = 0;
    this.#linesLeftOut = 0;
  }
}
