import assert from 'node:assert/strict';
import { hashOfName } from '../../src/base/maps/name-hash.ts';

describe('the hash of a name', () => {
  it('is the one by which release 0.4.0 has stored short and long names', () => {
    const names = [0, 5, 65_536, 65_537, 200_000].map((length) => ''.padEnd(length, 'a\0\xff'));
    assert.deepEqual(
      names.map((name) => hashOfName(name, 0xdeadbeef)),
      [1854518545, 284612395, -648609432, 616679375, 1606805141],
    );
  });
});
