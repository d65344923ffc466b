import assert from 'node:assert/strict';
import { defaultValues, Settings } from '../../src/config/live.ts';
import { MemoryCeiling } from '../../src/node/memory/memory-ceiling.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';

const MB = 2 ** 20;

/** All sizes are in MB. */
function nodeWith(maxmemory: number, machine: number, heap = 1.25 * machine) {
  const settings = new Settings({ ...defaultValues(), maxmemory: maxmemory * MB });
  const state = { settings, warnings: [] as string[], used: 0, external: 0, limit: 0, overfull: 0 };
  const log = tellingLogger((_, event) => state.warnings.push(event));
  const ceiling = new MemoryCeiling(settings, { machineBytes: machine * MB, heapBytes: heap * MB }, log);
  ceiling.govern({
    usedBytes: () => state.used * MB,
    limit: (bytes, overfullBytes) => {
      [state.limit, state.overfull] = [bytes / MB, overfullBytes / MB];
    },
  });
  return Object.assign(state, { collected: (live: number) => ceiling.collected(live * MB, state.external * MB) });
}

describe('memory-ceiling', () => {
  it('does not get in the way of a maxmemory that fits', () => {
    for (const [maxmemory, machine] of [
      [256, 512],
      [8_192, 10_240],
    ] as const) {
      const node = nodeWith(maxmemory, machine);
      assert.ok(node.limit >= 0.875 * maxmemory);
      assert.deepEqual(node.warnings, []);
    }
  });

  it('stays below the heap and the machine, and names the limit that is in the way', () => {
    const [heap, machine, tiny] = [nodeWith(700, 16_384, 512), nodeWith(8_192, 2_048), nodeWith(0, 100)];
    assert.ok(heap.overfull < 0.7 * 512 && machine.overfull < 0.8 * 2_048 && tiny.limit > 0 && tiny.limit < 10);
    assert.match(heap.warnings.join(), /^maxmemory of 700 MB does not fit into the JavaScript heap.*max-old-space/);
    assert.match(machine.warnings.join(), /^maxmemory of 8192 MB does not fit into the 2048 MB of this machine/);
    assert.match(tiny.warnings.join(), /^maxmemory of 256 MB does not fit into the 100 MB/);
  });

  it('counts buffers against the memory of the machine, but not against the heap', () => {
    const [machine, heap] = [nodeWith(8_192, 1_024), nodeWith(8_192, 16_384, 1_024)];
    for (const node of [machine, heap]) Object.assign(node, { used: 600, external: 600 }).collected(300);
    assert.deepEqual([machine.limit < 600, heap.limit > 600], [true, true]);
  });

  it('warns when CONFIG SET asks for more than fits', () => {
    const node = nodeWith(256, 16_384, 512);
    node.settings.set([['maxmemory', '1gb']]);
    assert.match(node.warnings.join(), /^maxmemory of 1024 MB does not fit/);
  });

  it('falls with one warning while the heap is fuller than estimated, and recovers', () => {
    const node = nodeWith(256, 16_384, 512);
    const highest = node.limit;
    node.used = 200;
    node.collected(300);
    assert.deepEqual([node.limit, node.warnings.length], [highest, 0]);
    for (let i = 0; i < 2; i++) {
      node.collected(400);
      assert.ok(node.limit < node.used - 16);
      node.used = node.limit;
    }
    assert.match(node.warnings.join('|'), /^memory is nearly full[^|]*$/);
    for (let i = 0; i < 10; i++) node.collected(200);
    assert.equal(node.limit, highest);
  });
});
