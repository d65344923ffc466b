/** BullMQ for programs of the harness, in the version that compat/comparisons/clients tests. */
import { createRequire } from 'node:module';
import { join } from 'node:path';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { CLIENTS, prepareClient } from './clients.ts';

export interface Part {
  waitUntilReady(): Promise<unknown>;
  on(event: 'error', listener: (error: Error) => void): unknown;
  close(force?: boolean): Promise<void>;
}

export interface JobSpec {
  readonly name: string;
  readonly data: string;
  readonly queueName: string;
  readonly opts: object;
  readonly children?: readonly JobSpec[];
}

export interface Queue extends Part {
  add(name: string, data: string): Promise<unknown>;
  addBulk(jobs: readonly JobSpec[]): Promise<unknown>;
  count(): Promise<number>;
  drain(): Promise<void>;
  getJob(id: string): Promise<unknown>;
  getWorkers(): Promise<readonly unknown[]>;
  getJobCounts(...states: readonly string[]): Promise<unknown>;
}

export type Worker = Part & {
  run(): Promise<void>;
  on(event: 'completed', listener: (job: JobSpec) => void): unknown;
  on(event: 'stalled', listener: (id: string) => void): unknown;
};

/** The part of the library that is used here. It is not installed where types are checked. */
export interface Library {
  readonly Queue: new (name: string, options: object) => Queue;
  readonly Worker: new (name: string, work: (job: JobSpec) => Promise<void>, options: object) => Worker;
  readonly FlowProducer: new (options: object) => Part & { add(flow: JobSpec): Promise<unknown> };
}

/** Installs the library if necessary. */
export function loadBullMq(): Library {
  const client = CLIENTS.find(({ folder }) => folder === 'bullmq');
  if (client === undefined) throw new Error('BullMQ is not among the clients');
  prepareClient(client, true);
  return createRequire(join(PROJECT_FOLDER, 'compat/comparisons/clients/bullmq/main.mjs'))('bullmq') as Library;
}
