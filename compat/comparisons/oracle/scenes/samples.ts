/** One request for each command that Redis has, made from its own table, so that no command is forgotten. */
import type { RespClient } from '../../../harness/client.ts';
import { itemsOf, type RespValue, textOf } from '../../../harness/resp.ts';
import { type Sample, TAGS } from './scene.ts';

export async function samplesOf(redis: RespClient): Promise<readonly Sample[]> {
  const rows = itemsOf(await redis.must('COMMAND')).flatMap((row) => {
    const subcommands = itemsOf(itemsOf(row).at(-1) ?? row);
    return subcommands.length > 0 ? subcommands : [row];
  });
  return rows.map(sampleOf).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function sampleOf(row: RespValue): Sample {
  const fields = itemsOf(row);
  const [name = '', arity = '', , first = '', last = '', keyStep = ''] = fields.map((field) => textOf(field) ?? '');
  const traits = new Set([fields[2], fields[6]].flatMap((list) => (list ? itemsOf(list) : [])).map(textOf));
  const words = name.toUpperCase().split('|');
  // Redis checks no key at all of a PFMERGE without a source, which is a fault that Kahuna does not copy.
  const length = Math.abs(Number(arity)) + (name === 'pfmerge' ? 1 : 0);
  const lastAt = Number(last) < 0 ? length + Number(last) : Number(last);
  const isKey = (at: number): boolean =>
    first !== '0' && at >= Number(first) && at <= lastAt && (at - Number(first)) % Number(keyStep) === 0;
  const key = `${TAGS[0]}${name}`;
  // No key may expire during a scene.
  const number = name.endsWith('setex') ? '100000000' : '1';
  const argv = Array.from({ length }, (_, at) => words[at] ?? (isKey(at) ? key : number));
  return { name, argv, key: argv.includes(key) ? key : null, traits: new Set([...traits].map(String)) };
}

/** True for a read or write of keys that is harmless and ends by itself. */
export function isPlainData({ traits, key }: Sample): boolean {
  const isData = traits.has('@read') || traits.has('@write');
  return isData && key !== null && !['@dangerous', '@admin', '@blocking'].some((trait) => traits.has(trait));
}
