/** All commands that are evaluated at a leader, by command group. */
import { commandsByName } from './framework/define.ts';
import type { DataCommand } from './framework/spec.ts';
import { valueDumpCommands } from './dumps/index.ts';
import { expiryCommands } from './keys/expiry.ts';
import { genericCommands } from './keys/generic.ts';
import { geoCommands } from './geo/index.ts';
import { hashCommands } from './hashes/index.ts';
import { hyperloglogCommands } from './hyperloglogs/hyperloglogs.ts';
import { listCommands } from './lists/index.ts';
import { lockCommands } from './locks/locks.ts';
import { semaphoreCommand } from './locks/semaphores.ts';
import { scanCommands } from './keys/scans.ts';
import { sequenceCommands } from './sequences/sequences.ts';
import { setCommands } from './sets/index.ts';
import { sortedSetCommands } from './sorted-sets/index.ts';
import { sortCommands } from './sorting/index.ts';
import { streamCommands } from './streams/index.ts';
import { bitfieldCommands } from './strings/bitfield.ts';
import { bitmapCommands } from './strings/bitmaps.ts';
import { lcsCommands } from './strings/lcs.ts';
import { stringConditionCommands } from './strings/string-conditions.ts';
import { stringCounterCommands } from './strings/string-counters.ts';
import { stringListCommands } from './strings/string-lists.ts';
import { stringRangeCommands } from './strings/string-ranges.ts';
import { stringCommands } from './strings/strings.ts';
import { throttleCommands } from './throttle/throttle.ts';
import { versionCommands } from './keys/versions.ts';

export const dataCommands: readonly DataCommand[] = [
  ...stringCommands,
  ...stringRangeCommands,
  ...stringListCommands,
  ...stringCounterCommands,
  ...stringConditionCommands,
  ...lcsCommands,
  ...bitmapCommands,
  ...bitfieldCommands,
  ...hashCommands,
  ...setCommands,
  ...sortedSetCommands,
  ...listCommands,
  ...streamCommands,
  ...hyperloglogCommands,
  ...geoCommands,
  ...genericCommands,
  ...valueDumpCommands,
  ...sortCommands,
  ...scanCommands,
  ...expiryCommands,
  ...lockCommands,
  semaphoreCommand,
  ...sequenceCommands,
  ...throttleCommands,
  ...versionCommands,
];

/** Specs by upper-case name: subcommands as 'OBJECT|ENCODING', containers too. */
export const dataCommandsByName: ReadonlyMap<string, DataCommand> = commandsByName(dataCommands);
