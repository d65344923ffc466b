import assert from 'node:assert/strict';
import { VERSIONS } from '../../src/cluster/versions.ts';
import { COMMAND_FEATURES, lacksFeature, NEWEST_COMMAND_FEATURE } from '../../src/commands/framework/features.ts';

describe('the features that commands need', () => {
  it('are not looked for in a request once the cluster has them all', () => {
    assert.ok(!lacksFeature({ hasFeature: () => true }, () => assert.fail('the request was parsed'), []));
  });

  it('are all there in the version of the newest one', () => {
    const newestAt = VERSIONS.findIndex(({ features }) => features.includes(NEWEST_COMMAND_FEATURE));
    const later: readonly string[] = VERSIONS.slice(newestAt + 1).flatMap(({ features }) => features);
    assert.deepEqual(
      COMMAND_FEATURES.filter((feature) => later.includes(feature)),
      [],
    );
  });
});
