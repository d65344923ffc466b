import assert from 'node:assert/strict';
import { clientsWithin, readDescriptorsMax } from '../../src/node/descriptors.ts';

describe('descriptors', () => {
  it('leave headroom for the node itself, and for at least one client', () => {
    assert.equal(clientsWithin(1_024), 627);
    assert.equal(clientsWithin(20_000), 15_808);
    assert.equal(clientsWithin(100), 1);
    assert.equal(clientsWithin(Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY);
  });

  it('are counted by the operating system, or without limit', () => {
    assert.ok(readDescriptorsMax() > 100);
  });
});
