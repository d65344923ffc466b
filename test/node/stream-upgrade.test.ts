/** The stream commands of Redis 8 in a cluster that still has a member of the last release. */
import { strict as assert } from 'node:assert';
import { BUILD_3, BUILD_4 } from '../doubles/builds.ts';
import { Scene, THREE } from './scene.ts';

describe('streams while a member runs the last release', () => {
  it('refuse what that release does not know, and nothing that only looks like it', async () => {
    const scene = await Scene.start({ members: THREE, builds: { n1: BUILD_4, n2: BUILD_4, n3: BUILD_3 } });
    for (const words of ['XADD ACKED MAXLEN ~ 5 1 IDMP ACKED', 'XGROUP CREATE s CLAIM 0 MKSTREAM'])
      assert.doesNotMatch(String(await scene.ask(words)), /^ERR/);
    assert.doesNotMatch(String(await scene.ask('XREADGROUP GROUP CLAIM CLAIM STREAMS s >')), /^ERR/);
    const refused = [
      'XADD s NOMKSTREAM MAXLEN ~ 5 LIMIT 5 IDMPAUTO p * f v',
      'XADD s IDMP p i * f v',
      'XTRIM s MINID 1 DELREF',
      'XDELEX s IDS 1 1',
      'XACKDEL s g IDS 1 1',
      'XNACK s g FAIL IDS 1 1',
      'XCFGSET s IDMP-MAXSIZE 1',
      'XIDMPRECORD s p i 1',
      'XREADGROUP GROUP g c CLAIM 1 STREAMS s >',
      'XREAD STREAMS s +',
    ];
    for (const words of refused) assert.match(String(await scene.ask(words)), /needs cluster version 4/, words);
  });
});
