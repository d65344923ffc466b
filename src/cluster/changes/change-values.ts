/** Reads the values that changes wrote, for KAHUNA.WATCH. */
import type { GroupId, Timestamp } from '../../base/ids.ts';
import type { KeyRevision, Revisions, RevisionValues } from '../../partition/records/past/past-changes-codec.ts';
import { withTopologyRetry } from '../../txn/topology-retry.ts';
import { VALUE_TYPES } from '../../values/value.ts';
import type { KeyChange } from '../api.ts';
import type { LiveTopology } from '../topology.ts';
import { valueTypeOf } from '../../partition/records/changes/committed-changes.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { fail } from '../../resp/errors.ts';

/** Bytes after which no further values are read; those of one transaction stay together. */
const VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** Versions that one request names: a partition must read them within the command timeout, even from a slow disk. */
const NAMES_MAX = 64;

export interface ChangeValuesHost {
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOf'>;
  /** Answers for the first of the names, at least one. Rejects with ReplyError. */
  readonly calls: { revisions(group: GroupId, wanted: Revisions): Promise<RevisionValues> };
}

const valueGone = (revision: Timestamp): ErrorReply =>
  new ErrorReply(
    `HISTORYGONE a value of revision ${revision} is no longer kept; read the keys again, and resume from there`,
  );

type Values = Promise<readonly (string | null)[]>;

/** One change often wakes many watchers, so those with the same page share its reading. */
export class ChangeValues {
  readonly #host: ChangeValuesHost;
  /** By the first change of the page. */
  readonly #reading = new Map<
    KeyChange | undefined,
    { readonly changes: readonly KeyChange[]; readonly values: Values }
  >();

  constructor(host: ChangeValuesHost) {
    this.#host = host;
  }

  /** See ChangeFeed.values. */
  of(changes: readonly KeyChange[]): Values {
    const present = this.#reading.get(changes[0]);
    if (present?.changes.length === changes.length && present.changes.every((change, i) => change === changes[i]))
      return present.values;
    const values = valuesOf(this.#host, changes).finally(() => this.#reading.delete(changes[0]));
    this.#reading.set(changes[0], { changes, values });
    return values;
  }
}

async function valuesOf(host: ChangeValuesHost, changes: readonly KeyChange[]): Values {
  const values: (string | null)[] = [];
  for (let bytes = 0; values.length < changes.length;) {
    const next = changes.slice(values.length, values.length + NAMES_MAX);
    const revision = changes[values.length - 1]?.timestamp;
    const wanted = bytes > VALUE_BYTES_MAX ? next.filter(({ timestamp }) => timestamp === revision) : next;
    if (wanted.length === 0) break;
    const found = await withTopologyRetry(host.topology, () => someValues(host, wanted));
    for (const value of found) {
      values.push(value);
      bytes += value?.length ?? 0;
    }
  }
  return values;
}

/** The values of the first changes, at least of one. */
async function someValues(host: ChangeValuesHost, changes: readonly KeyChange[]): Values {
  const values: (string | null | undefined)[] = changes.map(() => null);
  const named = new Map<GroupId, { readonly at: number; readonly name: KeyRevision }[]>();
  changes.forEach((change, at) => {
    if (change.kind !== 'set' || valueTypeOf(change) !== VALUE_TYPES.string) return;
    values[at] = undefined;
    const group = host.topology.groupOf(change.key);
    named.getOrInsert(group, []).push({ at, name: { key: change.key, revision: change.timestamp } });
  });
  const database = changes.find((change) => change.kind === 'set')?.database ?? 0;
  await Promise.all(
    [...named].map(async ([group, names]) => {
      const found = await host.calls.revisions(group, { database, names: names.map(({ name }) => name) });
      found.forEach((value, i) => {
        const asked = names[i];
        if (asked !== undefined) values[asked.at] = value ?? fail(valueGone(asked.name.revision));
      });
    }),
  );
  const end = values.indexOf(undefined);
  return (end === -1 ? values : values.slice(0, end)) as readonly (string | null)[];
}
