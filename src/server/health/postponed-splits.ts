/** Postponed splits as clients get them. Their prefixes are parts of key names, which not every user may see. */
import { mustExist } from '../../base/assert.ts';
import type { PostponedSplit } from '../../cluster/rebalancing-api.ts';
import { itemsOf, MapReply, type Reply, textOf } from '../../resp/reply.ts';
import type { Rights } from '../access/rights.ts';
import type { CommandTable } from '../command-table.ts';

const SCAN = [Buffer.from('SCAN'), Buffer.from('0')];

/** Omits the prefixes unless the user may list and read all keys. */
export function visibleSplits(
  splits: readonly PostponedSplit[],
  rights: Rights | null,
  table: CommandTable,
): readonly PostponedSplit[] {
  const maySeeKeys = rights?.canReadAllKeys(mustExist(table.resolve(SCAN), 'SCAN is a command'), SCAN) ?? true;
  return maySeeKeys ? splits : splits.map((split) => ({ ...split, prefixes: [] }));
}

export function splitToReply({ partition, setting, bytes, bytesMax, prefixes }: PostponedSplit): Reply {
  return new MapReply(Object.entries({ partition, setting, bytes, 'bytes-max': bytesMax, prefixes }));
}

export function splitFromReply(fields: ReadonlyMap<string, Reply>): PostponedSplit {
  return {
    partition: Number(fields.get('partition')),
    setting: textOf(fields.get('setting')),
    bytes: Number(fields.get('bytes')),
    bytesMax: Number(fields.get('bytes-max')),
    prefixes: itemsOf(fields.get('prefixes')).map(textOf),
  };
}
