import assert from 'node:assert/strict';
import { silentLogger } from '../../src/base/log.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { readProcessFacts } from '../../src/node/process-facts.ts';
import { warmUp } from '../../src/node/warm-up/warm-up.ts';

describe('the warm-up', () => {
  it('takes and releases both kinds of lock without a disk or a network', async () => {
    const platform = { ...createNodePlatform(silentLogger), disk: null, network: null };
    const replies = await warmUp({ platform, version: '0', facts: readProcessFacts() }, true);
    assert.match(replies.join('').replaceAll('\r\n', ' '), /^\+OK \$16 \w+ :1 :\d+ :1 $/);
  });
});
