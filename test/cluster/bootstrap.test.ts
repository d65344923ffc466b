import assert from 'node:assert/strict';
import type { LogFields, Logger } from '../../src/base/log.ts';
import { Bootstrap, type BootstrapReplica } from '../../src/cluster/members/bootstrap.ts';
import { kindNamed } from './all-messages.ts';
import { LinkDouble } from './link-double.ts';

/** One of three nodes, with one replica. Its messages to the others are recorded. */
class Place {
  nowMs = 0;
  readonly replica: BootstrapReplica & { isBootstrapped: boolean; core: { isBlank: boolean; isAmnesiac: boolean } };
  readonly link = new LinkDouble();
  readonly lines: string[] = [];
  readonly bootstrap: Bootstrap;

  constructor(node: number) {
    const replica = {
      group: 1,
      isBootstrapped: false,
      core: {
        isBlank: true,
        isAmnesiac: true,
        leader: 0,
        confState: { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] },
      },
      bootstrap: () => {
        if (!replica.core.isBlank) return false;
        replica.isBootstrapped = true;
        replica.core.isAmnesiac = false;
        return true;
      },
    };
    this.replica = replica;
    this.bootstrap = new Bootstrap({
      node,
      clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
      log: this.#logger(),
      messenger: this.link.messenger,
      replicas: { values: () => [this.replica] },
      topology: { nameOf: (id) => `n${id}` },
      clusterCreated: () => undefined,
    });
  }

  #logger(): Logger {
    const say = (event: string, fields?: LogFields): void => {
      this.lines.push(`${event} ${JSON.stringify(fields)}`);
    };
    const logger: Logger = { debug: say, info: say, warn: say, error: say, child: () => logger };
    return logger;
  }
}

function connect(a: Place, aNode: number, b: Place, bNode: number): void {
  a.link.messenger.linkUp(bNode);
  b.link.messenger.linkUp(aNode);
  const [fromA, fromB] = [a.link.sent.at(-1), b.link.sent.at(-1)];
  assert.ok(fromA !== undefined && fromB !== undefined);
  b.link.receive(aNode, fromA);
  a.link.receive(bNode, fromB);
}

describe('bootstrap', () => {
  it('needs the word of every other voter', () => {
    const places = [1, 2, 3].map((node) => new Place(node));
    const [a, b, c] = places;
    assert.ok(a !== undefined && b !== undefined && c !== undefined);
    connect(a, 1, b, 2);
    connect(a, 1, c, 3);
    assert.deepEqual(
      places.map(({ replica }) => replica.isBootstrapped),
      [true, false, false],
    );
    connect(b, 2, c, 3);
    assert.ok(places.every(({ replica }) => replica.isBootstrapped));
  });

  it('an answer of another node stays valid after that node has moved on', () => {
    const [a, b, c] = [new Place(1), new Place(2), new Place(3)];
    connect(a, 1, b, 2);
    connect(b, 2, c, 3);
    b.replica.core.isBlank = false;
    connect(a, 1, c, 3);
    assert.ok(a.replica.isBootstrapped);
  });

  it('a replica that returns empty while others have state is not bootstrapped, and logs that once', () => {
    const [a, b, c] = [new Place(1), new Place(2), new Place(3)];
    for (const other of [b, c]) {
      other.replica.core.isBlank = false;
      other.replica.core.isAmnesiac = false;
    }
    connect(a, 1, b, 2);
    connect(a, 1, c, 3);
    assert.ok(!a.replica.isBootstrapped);
    assert.equal(a.lines.length, 1);
    assert.match(a.lines.join(), /no memory.*n2/);
    assert.deepEqual([b.lines, c.lines], [[], []]);
  });

  it('one voter that is not blank is enough against it', () => {
    const [a, b, c] = [new Place(1), new Place(2), new Place(3)];
    c.replica.core.isBlank = false;
    connect(a, 1, b, 2);
    connect(a, 1, c, 3);
    assert.ok(!a.replica.isBootstrapped);
  });

  it('says whom it waits for, in intervals', () => {
    const [a, b] = [new Place(1), new Place(2)];
    connect(a, 1, b, 2);
    a.bootstrap.tick();
    assert.deepEqual(a.lines, []);
    a.nowMs = 10_000;
    a.bootstrap.tick();
    a.bootstrap.tick();
    assert.equal(a.lines.length, 1);
    assert.match(a.lines.join(), /first start needs every member.*\["n3"\]/);
    a.nowMs = 70_000;
    a.bootstrap.tick();
    assert.equal(a.lines.length, 2);
  });

  it('refuses a report that is cut or too long', () => {
    const a = new Place(1);
    for (const bytes of [
      [0, 0, 0],
      [1, 0, 0, 0],
      [0, 0, 0, 0, 9],
    ]) {
      assert.throws(() => a.link.messenger.received(2, kindNamed('blank'), Buffer.from(bytes)));
    }
  });
});
