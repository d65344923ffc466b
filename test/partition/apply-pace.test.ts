/** The common pause of appliers. */
import { strict as assert } from 'node:assert';
import {
  APPLY_BATCH_BYTES_MAX,
  APPLY_EARLY_BYTES,
  APPLY_EXTENSION,
  APPLY_PAUSE_MS,
} from '../../src/partition/limits.ts';
import { ApplyPace } from '../../src/partition/replica/apply-pace.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const CHANGE_BYTES = 128;
const bytesMin = APPLY_EXTENSION.changesMin * CHANGE_BYTES;

describe('the pace of appliers', () => {
  const setup = (mayCollect = () => true) => {
    const time = new VirtualTime();
    const pace = new ApplyPace(time, time, mayCollect);
    const told: string[] = [];
    const a = (): void => {
      told.push(`a ${time.monotonicMs()}`);
    };
    const b = (): void => {
      told.push(`b ${time.monotonicMs()}`);
    };
    return { time, pace, told, a, b };
  };

  it('no applier waits before the first batch, nor after the pause', async () => {
    const { time, pace, told, a } = setup();
    const startMs = time.monotonicMs();
    pace.soon(a);
    pace.pause();
    await time.pass(APPLY_PAUSE_MS);
    pace.soon(a);
    assert.deepEqual(told, [`a ${startMs}`, `a ${startMs + APPLY_PAUSE_MS}`]);
  });

  it('those who come within a pause go together at its end, each once', async () => {
    const { time, pace, told, a, b } = setup();
    const endMs = time.monotonicMs() + 2 * APPLY_PAUSE_MS;
    pace.pause();
    pace.soon(a);
    await time.pass(3);
    pace.soon(b);
    pace.soon(a);
    await time.pass(2 * APPLY_PAUSE_MS);
    assert.deepEqual(told, [`a ${endMs}`, `b ${endMs}`]);
  });

  it('the next pause does not delay an applier that waits already', async () => {
    const { time, pace, told, a } = setup();
    const endMs = time.monotonicMs() + APPLY_PAUSE_MS;
    pace.pause();
    pace.soon(a);
    await time.pass(APPLY_PAUSE_MS - 1);
    pace.pause();
    await time.pass(1);
    assert.deepEqual(told, [`a ${endMs}`]);
  });

  /** The length of a pause, counted in short ones, if these bytes arrive in each of them. */
  async function pausesWith(bytesOf: (pause: number, pace: ApplyPace) => number, mayCollect?: () => boolean) {
    const { time, pace, told, a } = setup(mayCollect);
    pace.pause(1 / CHANGE_BYTES);
    let count = 0;
    for (; told.length === 0; count++) {
      pace.added(bytesOf(count, pace));
      pace.soon(a);
      await time.pass(APPLY_PAUSE_MS);
    }
    return count;
  }

  it('extends the pause while many entries arrive, up to a limit of time and one of size', async () => {
    const { countMax } = APPLY_EXTENSION;
    assert.equal(await pausesWith(() => bytesMin - 1), 1);
    assert.equal(await pausesWith((pause) => (pause < 3 ? bytesMin : 0)), 4);
    assert.equal(await pausesWith(() => bytesMin), 1 + countMax);
    assert.equal(await pausesWith(() => APPLY_BATCH_BYTES_MAX / 2), 2);
  });

  it('pauses once for each waiting applier, up to the same limit of time', async () => {
    const besideOthers = (count) => (pause, pace) => {
      for (let i = 0; pause === 0 && i < count; i++) pace.soon(() => undefined);
      return 1;
    };
    assert.equal(await pausesWith(besideOthers(2)), 3);
    assert.equal(await pausesWith(besideOthers(100)), 1 + APPLY_EXTENSION.countMax);
  });

  it('does not extend it for as many bytes in fewer changes', async () => {
    const ofLongValues = (_, pace: ApplyPace): number => {
      pace.pause(1 / (2 * CHANGE_BYTES));
      return bytesMin;
    };
    assert.equal(await pausesWith(ofLongValues), 1);
  });

  it('does not extend it while the node may not collect, or after something has needed it short', async () => {
    const hurried = (pause: number, pace: ApplyPace): number => {
      if (pause === 2) pace.hurry();
      return bytesMin;
    };
    assert.deepEqual(
      [
        await pausesWith(
          () => bytesMin,
          () => false,
        ),
        await pausesWith(hurried),
      ],
      [1, 3],
    );
  });

  it('ends the pause of an applier with a full batch, or with any batch if the node may not collect', () => {
    const callsOf = (queuedBytes: number, mayCollect: boolean): number => {
      const { pace, told, a } = setup(() => mayCollect);
      pace.pause();
      pace.soon(a, queuedBytes);
      return told.length;
    };
    assert.deepEqual([callsOf(APPLY_BATCH_BYTES_MAX - 1, true), callsOf(APPLY_BATCH_BYTES_MAX, true)], [0, 1]);
    assert.deepEqual([callsOf(APPLY_EARLY_BYTES - 1, false), callsOf(APPLY_EARLY_BYTES, false)], [0, 1]);
  });

  it('an applier that leaves is not called, and no timer remains if none waits', async () => {
    const { time, pace, told, a, b } = setup();
    pace.pause();
    pace.soon(a);
    pace.soon(b);
    pace.leave(a);
    pace.leave(a);
    pace.leave(b);
    await time.pass(APPLY_PAUSE_MS * 2);
    assert.deepEqual(told, []);
  });
});
