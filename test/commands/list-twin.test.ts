/** Lists against arrays, through random changes: small ones, large ones, and those whose positions have gaps. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';

import { positionName, positionOf } from '../../src/values/collections/positions.ts';
import { Client, showBulk } from './client.ts';

const value = fc.oneof(fc.integer({ min: 0, max: 5 }).map(String), fc.constantFrom('', 'x'.repeat(300)));
const index = fc.integer({ min: -12, max: 12 });
const change = fc.oneof(
  { weight: 3, arbitrary: fc.tuple(fc.constantFrom('LPUSH', 'RPUSH', 'LPOP', 'RPOP', 'LREM'), value, index) },
  { weight: 1, arbitrary: fc.tuple(fc.constantFrom('LSET', 'LTRIM', 'LMOVE'), value, index) },
  { weight: 3, arbitrary: fc.tuple(fc.constantFrom('BEFORE', 'AFTER'), value, index) },
);

type Change = readonly [name: string, value: string, index: number];

/** Makes the change to both. */
function make(client: Client, twin: string[], [name, text, at]: Change): void {
  const place = at < 0 ? twin.length + at : at;
  if (name === 'LPUSH') twin.unshift(text);
  else if (name === 'RPUSH') twin.push(text);
  else if (name === 'LPOP') twin.shift();
  else if (name === 'RPOP') twin.pop();
  else if (name === 'LSET') {
    if (place < 0 || place >= twin.length) return;
    twin[place] = text;
  } else if (name === 'LTRIM') twin.splice(0, twin.length, ...twin.slice(Math.min(Math.abs(at), 3), -1));
  else if (name === 'LMOVE') twin.push(...twin.splice(0, 1));
  else if (name === 'LREM') removeFrom(twin, text, at);
  else if (twin.includes(text)) twin.splice(twin.indexOf(text) + (name === 'AFTER' ? 1 : 0), 0, 'new');

  if (name === 'LTRIM') client.run('LTRIM', 'l', String(Math.min(Math.abs(at), 3)), '-2');
  else if (name === 'LMOVE') client.run('LMOVE', 'l', 'l', 'LEFT', 'RIGHT');
  else if (name === 'LSET' || name === 'LREM') client.run(name, 'l', String(at), text);
  else if (name === 'BEFORE' || name === 'AFTER') client.run('LINSERT', 'l', name, text, 'new');
  else client.run(name, 'l', ...(name.endsWith('PUSH') ? [text] : []));
}

function removeFrom(twin: string[], text: string, count: number): void {
  for (let left = count === 0 ? Number.POSITIVE_INFINITY : Math.abs(count); left > 0; left--) {
    const at = count < 0 ? twin.lastIndexOf(text) : twin.indexOf(text);
    if (at === -1) return;
    twin.splice(at, 1);
  }
}

describe('lists and arrays', () => {
  for (const start of [0, 150]) {
    it(`agree on every change of a list of ${start}`, async () => {
      await fc.assert(
        fc.property(fc.array(change, { maxLength: 60 }), (changes) => {
          const client = new Client();
          const twin = Array.from({ length: start }, (_, i) => `e${i}`);
          if (start > 0) client.run('RPUSH', 'l', ...twin);
          for (const each of changes) make(client, twin, each);
          assert.equal(client.run('LRANGE', 'l', '0', '-1'), `[${twin.map(showBulk).join(', ')}]`);
          for (const at of [0, 1, 5, twin.length - 1]) {
            const expected = twin[at] === undefined ? 'nil' : showBulk(twin[at]);
            assert.equal(client.run('LINDEX', 'l', String(at)), expected);
          }
          assert.equal(client.run('LPOS', 'l', '3'), twin.includes('3') ? `:${twin.indexOf('3')}` : 'nil');
        }),
        { seed: 5, numRuns: start === 0 ? 200 : 20 },
      );
    });
  }

  it('agree when one position takes very many insertions', () => {
    const client = new Client();
    const twin = Array.from({ length: 140 }, (_, i) => `e${i}`);
    client.run('RPUSH', 'l', ...twin);
    for (let i = 0; i < 60; i++) make(client, twin, ['BEFORE', i % 2 === 0 ? 'e100' : 'new', 0]);
    assert.equal(client.run('LRANGE', 'l', '0', '-1'), `[${twin.map(showBulk).join(', ')}]`);
  });
});

describe('positions of a list', () => {
  it('names sort as positions do', () => {
    const all = [0, 1, 255, 256, 2 ** 32 - 1, 2 ** 32, 2 ** 52, 2 ** 52 + 256, 2 ** 53 - 1];
    const names = all.map(positionName);
    assert.deepEqual(names.toSorted(), names);
    assert.deepEqual(
      names.map((name) => positionOf(name)),
      all,
    );
  });
});
