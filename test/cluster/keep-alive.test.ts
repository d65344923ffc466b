/**
 * Keep-alives of a connection: both ends send them now and then, and an end that receives nothing for too long closes
 * the connection.
 */
import { strict as assert } from 'node:assert';
import { KeepAlive } from '../../src/cluster/members/keep-alive.ts';
import type { Channel } from '../../src/transport/channel.ts';
import { KEEP_ALIVE_KIND } from '../../src/transport/frames.ts';
import { KEEP_ALIVE_MS, SILENCE_MAX_MS } from '../../src/transport/limits.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

function bench(): { time: VirtualTime; beats: number[]; channel: Channel; keepAlive: KeepAlive } {
  const time = new VirtualTime();
  const beats: number[] = [];
  const state = {
    isClosed: false,
    begin: (kind: number) => beats.push(kind),
    end: () => undefined,
    flush: () => undefined,
    close: () => {
      state.isClosed = true;
    },
  };
  const channel = state as unknown as Channel;
  return { time, beats, channel, keepAlive: new KeepAlive(channel, { clock: time, timers: time }) };
}

describe('keep-alive', () => {
  it('sends a message at each interval, and closes silent connections', async () => {
    const { time, beats, channel } = bench();
    await time.pass(SILENCE_MAX_MS);
    assert.equal(beats.length, Math.floor(SILENCE_MAX_MS / KEEP_ALIVE_MS));
    assert.ok(beats.every((kind) => kind === KEEP_ALIVE_KIND));
    assert.equal(channel.isClosed, false);
    await time.pass(KEEP_ALIVE_MS);
    assert.equal(channel.isClosed, true);
    assert.equal(time.size, 0, 'it beats no more');
  });

  it('keeps connections that receive data, and those whose reading is paused', async () => {
    const { time, channel, keepAlive } = bench();
    for (let i = 0; i < 5; i++) {
      await time.pass(SILENCE_MAX_MS - 1);
      keepAlive.heard();
    }
    keepAlive.isDeaf = true;
    await time.pass(SILENCE_MAX_MS * 3);
    assert.equal(channel.isClosed, false);
    keepAlive.isDeaf = false;
    await time.pass(SILENCE_MAX_MS);
    assert.equal(channel.isClosed, false, 'silence counts from the time at which reading resumes');
    await time.pass(KEEP_ALIVE_MS);
    assert.equal(channel.isClosed, true);
  });

  it('ends when it is stopped', async () => {
    const { time, beats, channel, keepAlive } = bench();
    keepAlive.stop();
    await time.pass(SILENCE_MAX_MS * 2);
    assert.deepEqual([beats, channel.isClosed, time.size], [[], false, 0]);
  });
});
