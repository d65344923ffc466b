/** The naive twin of the memory accounting: counts all keys in memory anew, element by element. */
import type { MemoryBudget } from '../../src/partition/evaluate/cache/resident.ts';
import type { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { residentBytes } from '../../src/values/memory.ts';
import { NAMESPACE_COUNT, type Value } from '../../src/values/value.ts';

/** Describes each counter of the node that differs from the recount. */
export function miscounts(budget: MemoryBudget): readonly string[] {
  const found: string[] = [];
  let nodeBytes = 0;
  for (const table of budget.tables) {
    let tableBytes = 0;
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++) {
      for (const resident of table.keysOf(namespace)) {
        tableBytes += resident.memoryBytes;
        const wrong = miscountOf(resident);
        if (wrong !== null) found.push(`${resident.key.slice(0, 40)} in namespace ${namespace} ${wrong}`);
      }
    }
    if (table.usedBytes !== tableBytes) found.push(`a leader counts ${table.usedBytes} bytes, its keys ${tableBytes}`);
    nodeBytes += tableBytes;
  }
  if (budget.usedBytes !== nodeBytes) found.push(`the node counts ${budget.usedBytes} bytes, its keys ${nodeBytes}`);
  return found;
}

function miscountOf({ key, value, expiresAtMs, memoryBytes, pinCount }: ResidentKey): string | null {
  const absentBytes = value instanceof LargeCollection ? value.absentBytes : 0;
  const counted = residentBytes(key, rebuilt(value), expiresAtMs) + absentBytes;
  // The elements that a load brings are charged at its end.
  const charged = pinCount > 0 ? residentBytes(key, value, expiresAtMs) : memoryBytes;
  return charged === counted ? null : `is charged ${charged} bytes, but takes ${counted}`;
}

/** A collection keeps a running count of its bytes, so the recount uses a new one with the same elements. */
function rebuilt(value: Value | undefined): Value | undefined {
  if (!(value instanceof LargeCollection)) return value;
  const twin = new LargeCollection(value.type, { id: '', seed: value.seed, count: 0, bytes: 0, state: value.state });
  for (const [name, payload] of value.held()) twin.set(name, payload);
  twin.index = value.index;
  return twin;
}
