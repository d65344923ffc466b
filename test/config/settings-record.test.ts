/** The record of the settings on a disk that refuses writes for a while. */
import assert from 'node:assert/strict';
import { openSettingsRecord, SettingsRecord } from '../../src/config/settings-record.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const DAY_MS = 86_400_000;
const GIVEN = new Map([['max-data-size', '1000']]);

class Place {
  readonly directory = '/data';
  readonly timers = new VirtualTime();
  readonly warnings: string[] = [];
  readonly log = tellingLogger((level, event) => void (level === 'warn' && this.warnings.push(event)));
  isFull = true;
  writeCount = 0;
  #content: Buffer | null = null;
  readonly disk = {
    list: async () => (this.#content === null ? [] : ['settings-record']),
    readFile: async () => this.#content,
    writeFileAtomically: async (_path: string, content: Uint8Array) => {
      this.writeCount++;
      if (this.isFull) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      this.#content = Buffer.from(content);
    },
  };
}

describe('a record of the settings whose write has failed', () => {
  let place: Place;
  let record: SettingsRecord;
  const stored = async (): Promise<unknown> => (await openSettingsRecord(place)).get('given');

  beforeEach(async () => {
    place = new Place();
    record = new SettingsRecord(place);
    await record.set('given', GIVEN);
  });

  it('is written again without another change, and then left alone', async () => {
    await place.timers.pass(10_000);
    place.isFull = false;
    await place.timers.pass(60_000);
    assert.deepEqual(await stored(), GIVEN);
    const { writeCount } = place;
    await place.timers.pass(DAY_MS);
    await record.close();
    assert.equal(place.writeCount, writeCount);
  });

  it('is given up with a warning, until the next change', async () => {
    await place.timers.pass(2 * DAY_MS);
    const { writeCount } = place;
    assert.match(place.warnings.at(-1), /may undo CONFIG SET/);
    await place.timers.pass(100 * DAY_MS);
    assert.equal(place.writeCount, writeCount);
    await record.set('users', new Map());
    place.isFull = false;
    await place.timers.pass(60_000);
    assert.deepEqual(await stored(), GIVEN);
  });

  it('is written when the node stops', async () => {
    place.isFull = false;
    await record.close();
    assert.deepEqual(await stored(), GIVEN);
  });

  it('is not written after the node has stopped', async () => {
    await record.close();
    place.isFull = false;
    await place.timers.pass(DAY_MS);
    assert.equal(await stored(), undefined);
  });
});
