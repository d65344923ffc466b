/** Complete nodes in virtual time, with two partitions unless a test wants others, and an operator at n1. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../src/base/slots.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { ErrorReply, OK, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type SmallClusterOptions, type TestClient } from './small-cluster.ts';

export const THREE = ['n1', 'n2', 'n3'];
/** Hash tags in the first and in the last partition. */
export const LEFT = `{${tagOfSlot(1)}}`;
export const RIGHT = `{${tagOfSlot(16_000)}}`;

export class Scene {
  readonly cluster: SmallCluster;
  readonly nodes = new Map<string, RunningNode>();
  client: TestClient;

  constructor(options: SmallClusterOptions) {
    this.cluster = new SmallCluster({ ...options, values: { partitions: 2, ...options.values } });
  }

  static async start(options: SmallClusterOptions = {}): Promise<Scene> {
    const scene = new Scene(options);
    await scene.startAll();
    return scene;
  }

  async startAll(): Promise<void> {
    const { cluster, nodes } = this;
    for (const name of cluster.members) nodes.set(name, await cluster.start(name));
    await cluster.ready(...nodes.values());
    this.client = await cluster.client('n1');
  }

  /** An error comes as its text. */
  async ask(words: string, client = this.client): Promise<Reply> {
    const reply = await client.call(...words.split(' '));
    return reply instanceof ErrorReply ? reply.text : reply;
  }

  replicaAt(name: string, group: number): Replica | undefined {
    return this.nodes.get(name)?.cluster.engine.replicas.get(group);
  }

  /** The nodes that take themselves for serving leaders of a group. */
  leadersOf(group: number): readonly string[] {
    return [...this.nodes.keys()].filter((name) => this.replicaAt(name, group)?.isServing === true);
  }

  /** Makes a node the leader of groups, without changing the list of members. */
  async lead(name: string, ...groups: readonly number[]): Promise<void> {
    const node = this.nodes.get(name).cluster.self.id;
    await this.cluster.time.until(() => {
      const others = groups.filter((group) => this.leadersOf(group).join() !== name);
      for (const group of others) this.replicaAt(this.leadersOf(group)[0], group)?.leadership.transfer(node);
      return others.length === 0;
    });
  }

  /** Cuts a node off from the others, but not from its clients. */
  isolate(name: string): void {
    for (const other of this.cluster.members) {
      this.cluster.network.cut(name, other);
      this.cluster.network.cut(other, name);
    }
  }

  async heal(): Promise<void> {
    this.cluster.network.healAll();
    const knowsAll = ({ cluster }: RunningNode): boolean =>
      cluster.isReady && cluster.nodes().every(({ name, isConnected }) => isConnected || !this.nodes.has(name));
    await this.cluster.time.until(() => [...this.nodes.values()].every(knowsAll));
  }

  async start(name: string): Promise<void> {
    this.nodes.set(name, await this.cluster.start(name));
  }

  /** Waits until all nodes know leaders of exactly these partitions. */
  until(...partitions: readonly string[]): Promise<void> {
    const isSo = ({ cluster }: RunningNode): boolean =>
      cluster.isReady &&
      cluster
        .partitions()
        .map(({ id, firstSlot, lastSlot }) => `${id}: ${firstSlot}-${lastSlot}`)
        .join() === partitions.join();
    return this.cluster.time.until(() => [...this.nodes.values()].every(isSo));
  }

  async merge(): Promise<void> {
    assert.deepEqual(await this.ask('KAHUNA.CLUSTER MERGE 1 2'), OK);
    await this.until('3: 0-16383');
  }

  untilLogged(event: string): Promise<void> {
    return this.cluster.time.until(() => this.cluster.events.some((line) => line.endsWith(event)));
  }

  async stop(name: string): Promise<void> {
    await this.cluster.finished(this.nodes.get(name).close(0));
    this.nodes.delete(name);
  }

  async close(): Promise<void> {
    for (const name of [...this.nodes.keys()]) await this.stop(name);
    assert.deepEqual(this.cluster.failures, []);
  }
}
