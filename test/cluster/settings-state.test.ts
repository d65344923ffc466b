import assert from 'node:assert/strict';
import { decodeState, encodeState, withOffer } from '../../src/cluster/metadata/settings-state.ts';

/** The settings that result from one offer for each of these nodes. */
function combined(hasData: boolean, ...nodes: readonly Record<string, string>[]): Record<string, string> {
  const members = nodes.map((_, i) => i + 1);
  let state = decodeState('');
  for (const [i, texts] of nodes.entries()) {
    assert.deepEqual(state.choices, {}, 'nothing is decided before the last offer');
    const choices = Object.entries(texts).map(([name, text]) => [name, { text, source: 'flag' }]);
    state = withOffer(state, i + 1, { hasData, choices: Object.fromEntries(choices) }, members);
  }
  assert.equal(state.offers, null);
  return Object.fromEntries(Object.entries(state.choices).map(([name, { text }]) => [name, text]));
}

describe('the offers of nodes that disagree', () => {
  for (const [name, one, other, safe] of [
    ['max-data-size', '300', '3000', '3000'],
    ['max-data-size', '300', '0', '0'],
    ['maxmemory-policy', 'allkeys-lru', 'volatile-ttl', 'volatile-ttl'],
    ['maxmemory-policy', 'noeviction', 'volatile-ttl', 'noeviction'],
    ['version-retention', '1000', '60000', '60000'],
    ['version-retention-count', '5', '0', '0'],
    ['notify-keyspace-events', 'xE', 'gK', 'gxKE'],
  ]) {
    it(`give ${name} the value ${safe} for ${one} and ${other}, in any order`, () => {
      assert.deepEqual(combined(true, { [name]: one }, { [name]: other }), { [name]: safe });
      assert.deepEqual(combined(true, { [name]: other }, { [name]: one }), { [name]: safe });
    });
  }

  it('count the defaults of a node only if it has data', () => {
    const cache = { 'max-data-size': '300', 'maxmemory-policy': 'allkeys-lru', 'split-size': '9' };
    assert.deepEqual(combined(false, {}, cache, {}), cache);
    assert.deepEqual(combined(true, {}, cache, {}), { 'split-size': '9' });
  });
});

describe('the stored settings', () => {
  it('have a fixed form', () => {
    const text =
      '{"choices":{"user-limits":{"text":"\xc3\xa9 1 0 0","source":"file","node":"n1","atMs":5}},"offers":null}';
    const choice = { text: 'é 1 0 0', source: 'file', node: 'n1', atMs: 5 } as const;
    assert.deepEqual(decodeState(text), { choices: { 'user-limits': choice }, offers: null });
    assert.equal(encodeState(decodeState(text)), text);
  });
});
