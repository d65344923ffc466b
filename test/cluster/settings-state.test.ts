import assert from 'node:assert/strict';
import {
  decodeState,
  encodeState,
  type Offer,
  withEdits,
  withOffer,
} from '../../src/cluster/metadata/settings-state.ts';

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
    ['proto-max-bulk-len', '2000000', '3000000', '3000000'],
    ['ephemeral-memory', '0', '1000', '1000'],
    ['stream-idmp-duration', '5', '50', '50'],
    ['stream-idmp-maxsize', '5', '50', '50'],
    ['once-max-records', '5', '50', '50'],
    ['min-replicas-to-write', '2', '1', '1'],
    ['min-replicas-max-lag', '5', '0', '0'],
    ['lua-time-max', '5000', '0', '0'],
    ['sentinel-master-name', '', 'orders', 'orders'],
    ['balance-interval', '0', '5000', '5000'],
    ['repair-after', '0', '5000', '5000'],
    ['scrub-rate', '0', '5000', '5000'],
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

  const flag = (text: string) => ({ text, source: 'flag' }) as const;
  const command = (text: string) => ({ text, source: 'command' }) as const;
  const offer = (choices: Offer['choices']): Offer => ({ hasData: true, choices });

  it('do not replace a value that CONFIG SET has stored for the cluster', () => {
    const choices = { 'max-data-size': command('3000') };
    const state = withOffer({ choices, offers: {} }, 1, offer({ 'max-data-size': flag('300') }), [1]);
    assert.deepEqual(state, { choices, offers: null });
  });

  it('prefer the CONFIG SET of one node to the flag of another, if no value is safer', () => {
    const first = withOffer(decodeState(''), 1, offer({ 'split-size': flag('5') }), [1, 2]);
    const { choices } = withOffer(first, 2, offer({ 'split-size': command('9') }), [1, 2]);
    assert.deepEqual(choices, { 'split-size': command('9') });
  });

  it('are not bypassed by a bound that was edited on one node meanwhile', () => {
    const edited = withEdits(decodeState(''), new Map([['max-data-size', { kind: 'set', choice: flag('300') }]]), [2]);
    const first = withOffer(edited, 1, offer({ 'max-data-size': flag('300') }), [1, 2]);
    assert.deepEqual([first.choices, withOffer(first, 2, offer({}), [1, 2]).choices], [{}, {}]);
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
