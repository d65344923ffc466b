/** A call to another node ends exactly once. The link is a double: the test decides what arrives. */
import { strict as assert } from 'node:assert';
import * as s from '../../src/base/schema.ts';
import type { MessageSpec } from '../../src/cluster/message-table.ts';
import { PeerCalls } from '../../src/cluster/peer-calls.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';

const schema = s.struct({ id: s.u32, text: s.latin1 });
type Text = s.Infer<typeof schema>;
const QUERY: MessageSpec<Text> = { name: 'query', kind: 200, since: 'advisory', schema };
const ANSWER: MessageSpec<Text> = { ...QUERY, name: 'answer', kind: 201 };

class Node {
  readonly time = new VirtualTime();
  readonly link = new LinkDouble(this.time);
  readonly heard: string[] = [];
  readonly ended: string[] = [];
  readonly calls = new PeerCalls<Text, Text>(this.link.messenger, ANSWER, (_, { text }) => this.heard.push(text));

  start(to: number, id: number, timeoutMs = 100): boolean {
    const done = (outcome: Text | string, node: number): void => {
      this.ended.push(`${id} at ${node}: ${typeof outcome === 'string' ? outcome : outcome.text}`);
    };
    return this.calls.start(to, QUERY, { id, text: `query ${id}` }, { timeoutMs, done });
  }

  answer(from: number, id: number, text: string): void {
    this.link.messenger.received(from, ANSWER.kind, s.encode(schema, { id, text }));
  }
}

describe('a call to another node', () => {
  it('ends with the first answer that has its id and comes from that node', async () => {
    const node = new Node();
    node.start(2, 7);
    node.answer(3, 7, 'other node');
    node.answer(2, 8, 'other id');
    node.answer(2, 7, 'first');
    node.answer(2, 7, 'second');
    node.link.messenger.linkDown(2);
    await node.time.pass(200);
    assert.deepEqual(node.ended, ['7 at 2: first']);
    assert.deepEqual(node.heard, ['other node', 'other id', 'first', 'second']);
  });

  it('ends at its own timeout, whichever began first', async () => {
    const node = new Node();
    node.start(2, 1, 300);
    node.start(2, 2, 100);
    await node.time.pass(99);
    assert.deepEqual(node.ended, []);
    await node.time.pass(200);
    assert.deepEqual(node.ended, ['2 at 2: late']);
    await node.time.pass(1);
    node.answer(2, 1, 'too late');
    assert.deepEqual(node.ended, ['2 at 2: late', '1 at 2: late']);
  });

  it('ends with its link, and no timer outlasts the last link', () => {
    const node = new Node();
    node.start(2, 1);
    node.start(3, 1);
    node.link.messenger.linkDown(3);
    assert.deepEqual([node.ended, node.time.size], [['1 at 3: lost'], 1]);
    node.link.messenger.linkDown(2);
    assert.deepEqual([node.ended, node.time.size], [['1 at 3: lost', '1 at 2: lost'], 0]);
  });

  it('can be aborted by its request, and later calls still time out', async () => {
    const node = new Node();
    node.start(2, 1);
    node.start(2, 2);
    node.calls.abort((_, { text }) => text === 'query 2');
    assert.deepEqual(node.ended, ['2 at 2: lost']);
    node.calls.abort();
    node.start(2, 3, 200);
    await node.time.pass(200);
    assert.deepEqual(node.ended, ['2 at 2: lost', '1 at 2: lost', '3 at 2: late']);
  });

  it('does not begin without a link', async () => {
    const node = new Node();
    node.link.down.add(2);
    assert.equal(node.start(2, 1), false);
    assert.equal(await node.calls.call(2, QUERY, { id: 2, text: '' }, 100), null);
    assert.deepEqual([node.ended, node.time.size], [[], 0]);
  });
});
