/**
 * Proves that docs/reference/settings.md agrees with the settings table. REWRITE=1 renews the page.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { helpText } from '../../src/config/describe.ts';
import { specOf, SETTING_NAMES } from '../../src/config/live.ts';
import { configurationPage } from './settings-page.ts';

const page = new URL('../../docs/reference/settings.md', import.meta.url);

describe('docs/reference/settings.md', () => {
  it('is generated from the settings table', () => {
    if (process.env['REWRITE'] === '1') writeFileSync(page, configurationPage());
    assert.equal(readFileSync(page, 'utf8'), configurationPage());
  });
});

describe('kahuna-server --help', () => {
  const entries = helpText()
    .split(/\n(?= {2}--)/)
    .map((entry) => entry.replace(/\s+/g, ' ').trim());
  const entryOf = (name: string): string => entries.find((entry) => entry.startsWith(`--${name} `)) ?? '';

  it('describes each setting that has an effect', () => {
    for (const name of SETTING_NAMES) {
      const { doc, topic, kind } = specOf(name);
      if (topic === 'fixed' || topic === 'inert') continue;
      const beforeLink = doc.replaceAll('`', '').replace(/\[.*/, '');
      assert.ok(entryOf(name).startsWith(`--${name} <${kind.description}> ${beforeLink}`), name);
    }
  });

  it('shows defaults in their usual notation, and links as paths', () => {
    assert.match(entryOf('command-timeout'), / Default: 5s$/);
    assert.match(entryOf('notify-keyspace-events'), / See docs\/guides\/publish-subscribe\.md#keyspace-events\.$/);
    assert.doesNotMatch(helpText(), /`|\]\(/);
  });

  it('fits into 100 columns', () => {
    assert.doesNotMatch(helpText(), /^.{101}/m);
  });
});
