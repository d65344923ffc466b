/**
 * Proves that every setting of Redis 7.2 exists, with all its names, its default, and Redis's error texts for wrong
 * values. redis-settings.tsv holds the answers of a running server: name, default, whether CONFIG SET changes it, and
 * the answers to `~` and to -99999999999.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { findSetting, SettingError, Settings } from '../../src/config/live.ts';

interface Expected {
  readonly name: string;
  readonly value: string;
  readonly change: string;
  /** By value: the error text, or OK. */
  readonly answers: readonly (readonly [value: string, answer: string])[];
}

const table: readonly Expected[] = readFileSync(new URL('redis-settings.tsv', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => {
    const [name = '', value = '', change = '', first = '', second = ''] = line.split('\t');
    return {
      name,
      value,
      change,
      answers:
        change === 'live' && first !== ''
          ? [
              ['~', first],
              ['-99999999999', second],
            ]
          : [],
    };
  });

/** Settings whose default describes Kahuna's own behaviour. */
const OTHER_DEFAULTS: Readonly<Record<string, string>> = {
  appendfsync: 'always',
  appendonly: 'yes',
  'cluster-require-full-coverage': 'no',
  dir: './data',
  'enable-debug-command': 'yes',
  'lazyfree-lazy-eviction': 'yes',
  'lazyfree-lazy-expire': 'yes',
  'lazyfree-lazy-server-del': 'yes',
  'lazyfree-lazy-user-del': 'yes',
  'lazyfree-lazy-user-flush': 'yes',
  maxmemory: '268435456',
  rdbcompression: 'no',
  'replica-serve-stale-data': 'no',
  save: '',
  'slave-serve-stale-data': 'no',
};

describe('config: the settings of Redis 7.2', () => {
  const shown = new Map(new Settings().shown(() => true));

  for (const { name, value, change, answers } of table) {
    it(`${name} is shown, and changes as in Redis`, () => {
      assert.equal(shown.get(name), OTHER_DEFAULTS[name] ?? value);
      const attempt = (text: string): string => {
        try {
          new Settings().set([[name, text]]);
          return 'OK';
        } catch (error) {
          return error instanceof SettingError ? error.reason : assert.fail(String(error));
        }
      };
      assert.equal(attempt(shown.get(name) ?? ''), change === 'live' ? 'OK' : `can't set ${change} config`);
      // Redis 8.6 has added two eviction policies.
      for (const [text, answer] of answers) assert.equal(attempt(text).replaceAll(/\w+-lrm, /g, ''), answer, text);
    });
  }

  it('names of one setting are one setting', () => {
    const settings = new Settings();
    settings.set([['hash-max-ziplist-entries', '7']]);
    const values = settings.shown((name) => name.startsWith('hash-max-') && name.endsWith('entries'));
    assert.deepEqual(Object.fromEntries(values), { 'hash-max-listpack-entries': '7', 'hash-max-ziplist-entries': '7' });
    assert.equal(findSetting('slaveof'), 'replicaof');
    const wrong = (): void => {
      settings.set([['hash-max-ziplist-entries', 'x']]);
    };
    assert.throws(wrong, { setting: 'hash-max-ziplist-entries' }, 'an error names the setting as the client did');
  });

  it('values are read back in the form of Redis', () => {
    const cases: readonly (readonly [name: string, given: string, back: string])[] = [
      ['notify-keyspace-events', 'KEA', 'AKE'],
      ['notify-keyspace-events', 'An', 'A'],
      ['notify-keyspace-events', 'gnmKE', 'gnKEm'],
      ['notify-keyspace-events', 'Kd', 'dK'],
      ['save', ' 900 1  300 10 ', '900 1 300 10'],
      ['maxmemory-clients', '5%', '5%'],
      ['maxmemory-clients', '1mb', '1048576'],
      ['latency-tracking-info-percentiles', '50.5 99.99 100', '50.5 99.99 100'],
      ['latency-tracking-info-percentiles', '', ''],
      ['oom-score-adj-values', '1 2 3', '1 2 3'],
      ['maxmemory-policy', 'ALLKEYS-LRU', 'allkeys-lru'],
      ['appendfsync', 'no', 'no'],
      ['cluster-announce-human-nodename', 'node 1_a', 'node 1_a'],
      ['shutdown-on-sigterm', 'force now', 'now force'],
      ['slowlog-log-slower-than', '9223372036854775807', '9007199254740991'],
    ];
    for (const [name, given, back] of cases) {
      const settings = new Settings();
      settings.set([[name, given]]);
      assert.deepEqual(
        settings.shown((shownName) => shownName === name),
        [[name, back]],
      );
    }
  });
});
