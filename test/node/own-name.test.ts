import assert from 'node:assert/strict';
import { KahunaError } from '../../src/base/errors.ts';
import type { Network } from '../../src/base/platform.ts';
import { OWN_NAME_WAIT_MS, waitForOwnName } from '../../src/node/own-name.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const ABSENT = new KahunaError('NAME', 'it does not resolve');
const systemError = (code: string): Error => Object.assign(new Error(code), { code });

/** Listening fails with `failure` until that is null. */
function waiting(host: string, failure: Error | null) {
  const state = { time: new VirtualTime(), failure, levels: [] as string[], outcome: 'waiting' };
  const network: Network = {
    listen: () =>
      state.failure === null
        ? Promise.resolve({ port: 1, close: () => Promise.resolve() })
        : Promise.reject(state.failure),
    connect: () => Promise.reject(new Error('not used')),
  };
  const log = tellingLogger((level) => state.levels.push(level));
  waitForOwnName(host, { clock: state.time, timers: state.time, network }, log).then(
    () => (state.outcome = 'goes on'),
    (error: KahunaError) => (state.outcome = `${error.code}: ${error.message}`),
  );
  return state;
}

describe('own-name', () => {
  it('waits with one warning while the name is absent or leads to another machine', async () => {
    const state = waiting('a', ABSENT);
    for (const next of [systemError('EADDRNOTAVAIL'), null]) {
      await state.time.pass(OWN_NAME_WAIT_MS / 3);
      assert.deepEqual([state.outcome, state.levels], ['waiting', ['warn']]);
      state.failure = next;
    }
    await state.time.pass(1_000);
    assert.equal(state.outcome, 'goes on');
  });

  it('gives up with the last reason', async () => {
    const state = waiting('a', ABSENT);
    await state.time.pass(OWN_NAME_WAIT_MS + 1_000);
    assert.match(state.outcome, /^LISTEN: .* on a .* after 60 s: it does not resolve$/);
  });

  it('does not wait for a wrong IP address, or for a failure of another kind', async () => {
    for (const state of [waiting('10.0.0.1', systemError('EADDRNOTAVAIL')), waiting('a', systemError('EACCES'))]) {
      await state.time.settle();
      assert.deepEqual([state.outcome, state.levels], ['goes on', []]);
    }
  });
});
