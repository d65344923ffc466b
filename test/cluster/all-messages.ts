/** The complete table of the messages between nodes, by name, and their recorded examples. */
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { decode, encode } from '../../src/base/schema.ts';
import { MESSAGES, type MessageSpec } from '../../src/cluster/message-table.ts';
// Loads every module that defines a message.
import '../../src/cluster/node/cluster-node.ts';
import '../../src/cluster/node/node-components.ts';

export const ALL_MESSAGES: readonly MessageSpec<unknown>[] = [...MESSAGES.values()];

function specNamed(name: string): MessageSpec<unknown> {
  return ALL_MESSAGES.find((spec) => spec.name === name) ?? assert.fail(`there is no message ${name}`);
}

export function kindNamed(name: string): number {
  return specNamed(name).kind;
}

export function encodeAs(name: string, message: unknown): Buffer {
  return encode(specNamed(name).schema, message);
}

export function decodeAs<T>(name: string, payload: Uint8Array): T {
  return decode(specNamed(name).schema, payload) as T;
}

export const EXAMPLES_FILE = new URL('./wire.txt', import.meta.url);

/** Hexadecimal payloads. The first word of each title is the name of the message. */
export function recordedExamples(): ReadonlyMap<string, string> {
  const lines = readFileSync(EXAMPLES_FILE, 'utf8').split('\n');
  return new Map(lines.filter((line) => line !== '').map((line) => line.split(': ') as [string, string]));
}
