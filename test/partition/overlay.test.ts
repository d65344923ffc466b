import { strict as assert } from 'node:assert';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { KEY_EVENTS } from '../../src/commands/framework/key-events.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { Overlay } from '../../src/partition/evaluate/overlay/overlay.ts';
import { AS_OF_NAMED, AS_OF_READ_ONLY, notAcrossPartitions } from '../../src/resp/errors.ts';
import { type ErrorReply, ReplyError } from '../../src/resp/reply.ts';
import { NotFetched } from '../../src/txn/evaluation/needs.ts';
import { FetchedKeys } from '../../src/txn/evaluation/fetched-keys.ts';
import { PastKeys } from '../../src/txn/past/past-keys.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import type { Value } from '../../src/values/value.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

const MESSAGE = { channel: Buffer.from('news'), payload: Buffer.from('x'), isSharded: false };

/** An overlay on keys of database 0; null stands for an absent key. */
function overlayOn(keys: Readonly<Record<string, Value | null>>): Overlay<FetchedKeys> {
  const eventDemand = Object.assign(new EventDemand(), { classes: KEY_EVENTS.set });
  const source = new FetchedKeys({
    random: new SeededRandom(1),
    hasFeature: () => true,
    encodingLimits: () => DEFAULT_ENCODING_LIMITS,
    eventDemand,
  });
  source.heard(1_000, 1_000);
  for (const [key, value] of Object.entries(keys)) {
    source.add({ namespace: 0, key }, { version: 7, object: value === null ? null : { value, expiresAtMs: 0 } });
  }
  return new Overlay(source);
}

function largeHash(): LargeCollection {
  const hash = new LargeCollection('hash', { id: '', seed: 1, count: 0, bytes: 0, state: '' });
  for (let i = 0; i < 200; i++) hash.set(`f${i}`, 'old');
  return hash;
}

function refuses(reply: ErrorReply, act: () => unknown): void {
  assert.throws(act, (thrown) => thrown instanceof ReplyError && thrown.reply.text === reply.text);
}

describe('an overlay', () => {
  it('shows a request the changes of those before it, and rolls back only that request', () => {
    const view = overlayOn({ a: 'stored', b: 'stored' });
    view.put(0, 'a', 'first', 0);
    view.publish(MESSAGE);
    view.next(2);
    const second = view.savepoint();
    assert.equal(view.find(0, 'a')?.value, 'first');
    view.put(0, 'a', 'second', 0);
    view.notify('set', 0, 'a');
    assert.equal(view.remove(0, 'b'), true);
    assert.equal(view.outbox.count, 2);
    view.rollback(second);
    assert.deepEqual([view.find(0, 'a')?.value, view.find(0, 'b')?.value], ['first', 'stored']);
    assert.deepEqual(
      view.writes.keys().map(({ key }) => key),
      ['a'],
    );
    assert.deepEqual(view.outbox.publications, [MESSAGE]);
  });

  it('leaves the collections of its source unchanged for the next evaluation', () => {
    const view = overlayOn({ hash: largeHash() });
    view.setElement(0, 'hash', 'f1', 'new');
    view.setElementState(0, 'hash', 'state');
    assert.equal(view.element(0, 'hash', 'f1'), 'new');
    view.begin(2);
    assert.equal(view.hasChanged, false);
    assert.deepEqual([view.element(0, 'hash', 'f1'), view.allElements(0, 'hash').state], ['old', '']);
  });

  it('rolls back elements together with the record of which ones have changed', () => {
    const view = overlayOn({ hash: largeHash() });
    view.setElement(0, 'hash', 'f1', 'kept');
    const savepoint = view.savepoint();
    view.setElement(0, 'hash', 'f1', 'undone');
    view.setElement(0, 'hash', 'f2', undefined);
    view.setElementState(0, 'hash', 'undone');
    view.rollback(savepoint);
    const hash = view.allElements(0, 'hash');
    assert.deepEqual([hash.find('f1'), hash.find('f2'), hash.state], ['kept', 'old', '']);
    assert.deepEqual(view.writes.at(0, 'hash')?.elements, new Map([['f1', 'kept']]));
  });

  it('does not copy the changed elements for a new TTL, and still rolls them back', () => {
    const view = overlayOn({ hash: largeHash() });
    const hash = view.setElement(0, 'hash', 'f1', 'kept');
    const { elements } = view.writes.at(0, 'hash');
    const savepoint = view.savepoint();
    view.put(0, 'hash', hash, 9_000);
    assert.equal(view.writes.at(0, 'hash').elements, elements);
    for (const name of ['f1', 'f2']) view.setElement(0, 'hash', name, 'undone');
    view.rollback(savepoint);
    const { object, elements: left } = view.writes.at(0, 'hash');
    assert.deepEqual([object.expiresAtMs, left], [0, new Map([['f1', 'kept']])]);
  });

  it('knows the stored payload of an element, however often the element has changed', () => {
    const view = overlayOn({ hash: largeHash() });
    view.savepoint();
    for (const payload of ['one', 'two']) for (const name of ['f1', 'added']) view.setElement(0, 'hash', name, payload);
    assert.deepEqual(
      [...view.writes.elementChanges(view.allElements(0, 'hash'))].map(({ name, before }) => [name, before]),
      [
        ['f1', 'old'],
        ['added', undefined],
      ],
    );
  });

  it('keeps NOHISTORY in force over later changes of the key', () => {
    const view = overlayOn({});
    view.put(0, 'a', 'secret', 0, { forgetsPast: true });
    view.remove(0, 'a');
    assert.equal(view.writes.at(0, 'a')?.forgetsPast, true);
  });

  it('writes a key without reading it, unless its source must have the key first', () => {
    const view = overlayOn({ absent: null });
    view.put(0, 'a', 'x', 0);
    view.source.changeable = 'present';
    view.put(0, 'absent', 'x', 0);
    assert.throws(() => {
      view.put(0, 'b', 'x', 0);
    }, NotFetched);
    assert.deepEqual(view.source.reads(), []);
  });

  it('lets its source refuse the capabilities that the source lacks', () => {
    const transaction = overlayOn({});
    refuses(notAcrossPartitions(), () => transaction.keyspace);
    refuses(notAcrossPartitions(), () => transaction.databases);
    const past = new Overlay(new PastKeys(4_096_000, new SeededRandom(1), { hasFeature: () => false }));
    assert.equal(past.hasFeature('keyTokens'), false);
    refuses(AS_OF_NAMED, () => past.past);
    refuses(AS_OF_READ_ONLY, () => past.databases);
    refuses(AS_OF_READ_ONLY, () => {
      past.put(0, 'a', 'x', 0);
    });
    refuses(AS_OF_READ_ONLY, () => {
      past.publish(MESSAGE);
    });
  });
});
