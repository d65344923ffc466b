/** Removes from the replies of stream commands what depends on the moment or on Redis's memory. */
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';

/** Kahuna omits these fields of XINFO STREAM while a stream has not used idempotent XADD. */
const UNUSED: Readonly<Record<string, string>> = {
  'idmp-duration': '100',
  'idmp-maxsize': '100',
  'pids-tracked': '0',
  'iids-tracked': '0',
  'iids-added': '0',
  'iids-duplicates': '0',
};
/** A released entry counts as idle since 1970. */
const RELEASED_MS = 1_000_000_000_000;

/** In the lists of XPENDING and of XREADGROUP with CLAIM, the third of four items is an idle time. */
export function withoutIdleTimes(value: RespValue): RespValue {
  if (value.type === 'map')
    return { ...value, entries: value.entries.map(([key, entries]) => [key, withoutIdleTimes(entries)]) };
  if (!('items' in value)) return value;
  const items = value.items.map(withoutIdleTimes);
  const [, , idle] = items;
  if (items.length === 4 && idle?.type === 'integer') {
    const idleMs = Number(textOf(idle));
    items[2] = { type: 'simple', text: idleMs < 0 ? 'none' : idleMs > RELEASED_MS ? 'released' : 'idle' };
  }
  return { ...value, items };
}

export function comparableStreamInfo(value: RespValue): RespValue {
  if (value.type !== 'array' && value.type !== 'map') return value;
  const all = itemsOf(value);
  const items = all.flatMap((name, at) => {
    const field = all[at + 1];
    if (at % 2 === 1 || field === undefined || textOf(name) === 'radix-tree-nodes') return [];
    return UNUSED[textOf(name) ?? ''] === textOf(field) ? [] : [name, field];
  });
  return { type: 'array', items: [{ type: 'simple', text: value.type }, ...items] };
}

/** The reply of XINFO GROUPS without the values of `entries-read` and `lag`. */
export function withoutReadCounts(value: RespValue): RespValue {
  if (value.type !== 'array') return value;
  const items = value.items.map((group): RespValue => {
    const fields = itemsOf(group);
    const isCount = (name: RespValue | undefined): boolean =>
      name !== undefined && ['entries-read', 'lag'].includes(textOf(name) ?? '');
    const kept = fields.filter((_, at) => at % 2 === 0 || !isCount(fields[at - 1]));
    return { type: 'array', items: [{ type: 'simple', text: group.type }, ...kept] };
  });
  return { ...value, items };
}
