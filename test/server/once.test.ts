import { strict as assert } from 'node:assert';
import { dataCommands } from '../../src/commands/index.ts';
import { createWorld } from './harness.ts';

describe('the command of KAHUNA.ONCE', () => {
  it('needs the same cluster version as it would alone, also inside MULTI', async () => {
    const world = await createWorld({ options: { dataCommands } });
    world.cluster.submit = (work) => work.complete(0);
    const client = await world.connect();
    assert.match(await client.send('KAHUNA.ONCE a KAHUNA.LOCK LIST 0 WITHIN *'), /LIST needs cluster version 6/);
    assert.match(
      await client.send('MULTI', 'KAHUNA.ONCE b KAHUNA.LOCK LIST 0 WITHIN *'),
      /LIST needs cluster version 6/,
    );
  });
});
