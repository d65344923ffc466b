/** Random splits, merges and moves on four nodes. A node is killed during each, and comes back. */
import { SeededRandom } from '../../../test/doubles/seeded-random.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import type { GrowingCluster } from './cluster.ts';

/** The clients are connected to n1, which is never killed. */
const OTHERS = ['n2', 'n3', 'n4'];
const NODES = ['n1', ...OTHERS];
/** Each round ends with as many partitions as it began with. */
const KINDS = ['SPLIT', 'MOVE', 'MERGE'] as const;
/** The kill comes up to this long after the command, in ms. */
const KILL_WITHIN_MS = 600;
const TIMEOUT_MS = 60_000;

type Kind = (typeof KINDS)[number];
type Change = readonly [name: string, make: (cluster: GrowingCluster) => Promise<unknown>];

export function* randomChanges(count: number, seed: number): Generator<Change, void> {
  const random = new SeededRandom(seed);
  yield ['nothing', (cluster) => cluster.command('BALANCE PAUSE')];
  for (const name of OTHERS) yield [`${name} joins`, (cluster) => cluster.start(name)];
  for (const partition of [1, 2]) yield ['SPLIT', (cluster) => cluster.command(`SPLIT ${partition}`)];
  let kinds: Kind[] = [];
  for (let i = 0; i < count; i++) {
    if (kinds.length === 0) kinds = [...KINDS];
    const [kind = 'MOVE'] = kinds.splice(random.below(kinds.length), 1);
    const victim = random.pick(OTHERS);
    yield [`${kind}, kill -9 ${victim}`, (cluster) => changeAndKill(cluster, { kind, victim, random })];
  }
}

async function changeAndKill(
  cluster: GrowingCluster,
  { kind, victim, random }: { readonly kind: Kind; readonly victim: string; readonly random: SeededRandom },
): Promise<void> {
  const before = await cluster.partitions();
  const at = random.below(kind === 'MERGE' ? before.length - 1 : before.length);
  const { id, replicas = [] } = before[at] ?? {};
  const words = {
    SPLIT: '',
    MERGE: String(before[at + 1]?.id),
    MOVE: `FROM ${random.pick(replicas)} TO ${NODES.find((name) => !replicas.includes(name)) ?? ''}`,
  }[kind];
  await cluster.command(`${kind} ${String(id)} ${words}`.trim());
  await pause(random.below(KILL_WITHIN_MS));
  await cluster.crash(victim);
  const wanted = before.length + { SPLIT: 1, MERGE: -1, MOVE: 0 }[kind];
  await waitFor(
    { what: `${kind} leaves ${wanted} partitions`, timeoutMs: TIMEOUT_MS },
    async () => (await cluster.partitions()).length === wanted,
  );
}
