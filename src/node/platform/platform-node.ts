/** The platform for production, with the real randomness and process. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { rethrowIfBug } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import {
  FATAL_EXIT_CODES,
  type FatalReason,
  type Platform,
  type ProcessControl,
  type Random,
} from '../../base/platform.ts';
import { nodeDisk } from './platform-disk.ts';
import { nodeNetwork } from './platform-network.ts';
import { nodeClock, NodeTimers } from './platform-time.ts';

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
    clock: nodeClock,
    timers: new NodeTimers(),
    random: new SystemRandom(),
    process: new NodeProcess(log),
    network: nodeNetwork,
    disk: nodeDisk,
  };
}
