/** The real clock, timers, randomness and process, for production. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { rethrowIfBug } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import {
  type Clock,
  FATAL_EXIT_CODES,
  type FatalReason,
  type Platform,
  type ProcessControl,
  type Random,
  type TimerHandle,
  type Timers,
} from '../../base/platform.ts';
import { nodeDisk } from './platform-disk.ts';
import { nodeNetwork } from './platform-network.ts';

/** A network disk takes about 1 ms to read a page, which the system counts as eight blocks. */
const BLOCK_READ_MS = 1 / 8;

const clock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  workMs: () => {
    const { userCPUTime, systemCPUTime, fsRead } = process.resourceUsage();
    return (userCPUTime + systemCPUTime) / 1_000 + fsRead * BLOCK_READ_MS;
  },
};

class NodeTimers implements Timers {
  #due: (() => void)[] = [];
  /** The callbacks of the tick whose end has begun. */
  #running: (() => void)[] | null = null;

  after(delayMs: number, callback: () => void): TimerHandle {
    // Node.js changes delays above 31 bits to 1 ms; no timer here needs weeks.
    const timeout = setTimeout(callback, Math.min(delayMs, 2 ** 31 - 1));
    return {
      cancel: () => {
        clearTimeout(timeout);
      },
    };
  }

  endOfTick(callback: () => void, mayJoin = false): void {
    if (mayJoin && this.#running !== null) {
      this.#running.push(callback);
      return;
    }
    this.#due.push(callback);
    if (this.#due.length === 1) setImmediate(this.#run);
  }

  readonly #run = (): void => {
    const due = this.#due;
    this.#due = [];
    this.#running = due;
    try {
      for (const callback of due) callback();
    } finally {
      this.#running = null;
    }
  };
}

const POOL_BYTES = 4096;

/** Unpredictable numbers, read from the system in blocks. */
class SystemRandom implements Random {
  #pool: Buffer = Buffer.alloc(0);
  #next = 0;

  u32(): number {
    if (this.#next + 4 > this.#pool.length) {
      this.#pool = randomBytes(POOL_BYTES);
      this.#next = 0;
    }
    const value = this.#pool.readUInt32LE(this.#next);
    this.#next += 4;
    return value;
  }

  float(): number {
    return this.u32() / 2 ** 32;
  }

  bytes(count: number): Uint8Array {
    return randomBytes(count);
  }

  /** Production runs are never replayed, so all forks share one pool: a node forks once for each of its groups. */
  fork(): Random {
    return this;
  }
}

/** Identifies the machine's boot; empty if the system does not provide an id. */
function machineBootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch (error) {
    rethrowIfBug(error);
    return '';
  }
}

class NodeProcess implements ProcessControl {
  readonly machineBootId = machineBootId();
  readonly #log: Logger;

  constructor(log: Logger) {
    this.#log = log;
  }

  fatal(reason: FatalReason, message: string, cause?: unknown): never {
    this.#log.error('the node stops', { reason, message, cause });
    process.exit(FATAL_EXIT_CODES[reason]);
  }
}

export function createNodePlatform(log: Logger): Platform {
  return {
    clock,
    timers: new NodeTimers(),
    random: new SystemRandom(),
    process: new NodeProcess(log),
    network: nodeNetwork,
    disk: nodeDisk,
  };
}
