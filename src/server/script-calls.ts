/**
 * Counts the commands that scripts call, under the same names as those of clients, and shows them to MONITOR. A run
 * that is evaluated again from its start counts once. Hot path: `ended` runs once per command that a script calls.
 */
import { mustExist } from '../base/assert.ts';
import type { Clock } from '../base/platform.ts';
import type { ScriptCallCounter } from '../commands/scripts/script-runner.ts';
import type { CommandTable } from './command-table.ts';
import { MONITOR_SCRIPT_BYTES_MAX } from './limits.ts';
import { monitorLine, type Monitors } from './observe/monitor.ts';
import { CommandStats, type ServerStats } from './observe/stats.ts';

interface Target {
  readonly table: CommandTable;
  readonly stats: ServerStats;
  readonly monitors: Monitors;
}

export class ScriptCalls implements ScriptCallCounter {
  readonly #clock: Clock;
  /**
   * Calls of the present run, by full upper-case name of the command. The counters are reused, since a new histogram is
   * expensive.
   */
  readonly #counters = new Map<string, CommandStats>();
  /** The commands that the present run has called. */
  readonly #called: string[] = [];
  #target: Target | null = null;
  /** Lines of the present run for MONITOR. */
  #lines: string[] = [];
  #lineBytes = 0;
  #linesLeftOut = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Before this, nothing is counted. */
  countInto(target: Target): void {
    this.#target = target;
  }

  /** Counts nothing that scripts call within `run`. */
  quietly(run: () => void): void {
    const target = this.#target;
    this.#target = null;
    try {
      run();
    } finally {
      this.endRun(false);
      this.#target = target;
    }
  }

  nowMs(): number {
    return this.#clock.monotonicMs();
  }

  ended(name: string, startedMs: number, isFailed: boolean): void {
    this.#of(name).recordCall((this.#clock.monotonicMs() - startedMs) * 1_000, isFailed);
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

  refused(name: string): void {
    this.#of(name).rejected++;
  }

  endRun(isKept: boolean): void {
    if (this.#lines.length > 0) this.#endLines(isKept);
    const target = isKept ? this.#target : null;
    for (let name = this.#called.pop(); name !== undefined; name = this.#called.pop()) {
      const counted = mustExist(this.#counters.get(name), 'a called command has counters');
      if (target !== null) {
        target.stats.commandsProcessed += counted.calls;
        target.table.findByFullName(name)?.stats.add(counted);
      }
      counted.reset();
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

  #of(name: string): CommandStats {
    let counted = this.#counters.get(name);
    if (counted === undefined) {
      counted = new CommandStats();
      this.#counters.set(name, counted);
    }
    if (counted.calls + counted.rejected === 0) this.#called.push(name);
    return counted;
  }
}
