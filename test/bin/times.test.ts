import assert from 'node:assert/strict';
import { readTimeMs } from '../../src/bin/tools/times.ts';

describe('a time on the command line', () => {
  const nowMs = Date.UTC(2030, 0, 31, 12);
  const read = (text: string): string | null => new Date(readTimeMs(text, nowMs)).toJSON();
  const zone = process.env['TZ'];
  before(() => {
    process.env['TZ'] = 'Europe/Berlin';
  });
  after(() => {
    if (zone === undefined) delete process.env['TZ'];
    else process.env['TZ'] = zone;
  });

  it('is relative, local, or has a zone', () => {
    for (const [text, time] of Object.entries({
      '1 minute ago': '2030-01-31T11:59:00.000Z',
      '1.5 hours ago': '2030-01-31T10:30:00.000Z',
      '90s ago': '2030-01-31T11:58:30.000Z',
      '1 Day 2 hours ago': '2030-01-30T10:00:00.000Z',
      '2030-01-31 12:00:00': '2030-01-31T11:00:00.000Z',
      '2030-07-31T12:00': '2030-07-31T10:00:00.000Z',
      '2030-01-31': '2030-01-30T23:00:00.000Z',
      '2030-01-31 12:00:00 UTC': '2030-01-31T12:00:00.000Z',
      '2030-01-31T12:00:00.123456Z': '2030-01-31T12:00:00.123Z',
      '2030-01-31 12:00:00.5': '2030-01-31T11:00:00.500Z',
      '2030-01-31 12:00:00+02': '2030-01-31T10:00:00.000Z',
      '2030-01-31 12:00:00 -0530': '2030-01-31T17:30:00.000Z',
      '2030-10-27 02:30+02:00': '2030-10-27T00:30:00.000Z',
    })) {
      assert.equal(read(text), time, text);
    }
  });

  it('is refused if it does not exist, or could mean two instants', () => {
    const unclear = ['2030-03-31 02:30', '2030-10-27 02:30', '1 month ago', '1 ago', '1 minute', '01/02/2030'];
    for (const text of [...unclear, '2030-02-30', '2030-13-01', '2030-01-31 25:00', ' ago', '']) {
      assert.equal(read(text), null, text);
    }
  });
});
