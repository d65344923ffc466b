/** Options of Redis 8 and Valkey in a cluster that is being upgraded. Complete nodes in virtual time. */
import assert from 'node:assert/strict';
import { BUILD_3, BUILD_4 } from '../doubles/builds.ts';
import { plain } from '../server/harness.ts';
import { Scene, THREE } from './scene.ts';

const NEWER = [
  'BITOP DIFF d x y',
  'BITOP one d x',
  'ZUNION 1 z AGGREGATE COUNT',
  'ZINTERSTORE d 2 z z WEIGHTS 1 2 AGGREGATE count',
  'ZSCAN z 0 COUNT 5 NOSCORES',
  'HSETEX h NX FIELDS 1 a 1',
  'HSETEX h FIELDS 1 a 1 XX',
  'GEOSEARCH z ASC BYPOLYGON 3 0 0 1 0 0 1',
  'GEOSEARCHSTORE d z BYPOLYGON 3 0 0 1 0 0 1',
];
/** The same words as keys, members, fields and patterns. */
const OLDER = [
  'BITOP AND DIFF ONE',
  'ZUNION 2 AGGREGATE COUNT',
  'ZINTERSTORE COUNT 1 COUNT AGGREGATE MIN',
  'ZSCAN NOSCORES 0 MATCH NOSCORES',
  'HSETEX NX FIELDS 2 NX XX XX NX',
  'GEOSEARCH BYPOLYGON FROMMEMBER BYPOLYGON BYRADIUS 1 km',
  'GEOSEARCHSTORE d BYPOLYGON FROMLONLAT 1 1 BYRADIUS 1 km',
];

describe('options that release 0.2.0 does not know', () => {
  it('are refused until all members are upgraded, and requests without them are not', async () => {
    const scene = await Scene.start({ members: THREE, builds: { n1: BUILD_4, n2: BUILD_4, n3: BUILD_3 } });
    for (const request of NEWER)
      assert.match(String(plain(await scene.ask(request))), /needs cluster version 4/, request);
    const script = await scene.client.call('EVAL', "return redis.call('BITOP', 'ONE', KEYS[1], KEYS[1])", '1', 'x');
    assert.match(String(plain(script)), /needs cluster version 4/);
    const mustWork = async (request: string): Promise<void> => {
      assert.doesNotMatch(String(await scene.ask(request)), /^[A-Z]+ /, request);
    };
    for (const request of OLDER) await mustWork(request);
    await scene.stop('n3');
    scene.cluster.builds.set('n3', BUILD_4);
    await scene.start('n3');
    await scene.cluster.time.until(() => [...scene.nodes.values()].every(({ cluster }) => cluster.version === 4));
    for (const request of NEWER) await mustWork(request);
    await scene.close();
  });
});
