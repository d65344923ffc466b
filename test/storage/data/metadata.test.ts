/**
 * The store's own records: their bytes are fixed, and damage is noticed.
 */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../../src/base/errors.ts';
import {
  BOOT_KEY,
  chunkKey,
  decodeGroup,
  encodeGroup,
  groupKey,
  groupOfKey,
  HISTORY_KEY,
  IDENTITY_KEY,
  openMetadata,
  replacementKey,
  sealMetadata,
  STORED_BOOT,
  STORED_CHUNK,
  STORED_HISTORY,
  STORED_IDENTITY,
  STORED_REPLACEMENT,
} from '../../../src/storage/data/metadata.ts';

const IDENTITY = { format: 1, clusterId: 'cluster', nodeId: 3 };
const GROUP = {
  index: 300,
  term: 2,
  timestampMax: 1_000_000,
  suspectUpTo: 5,
  installedIndex: 4,
  state: Buffer.from('state'),
};
const RANGES = [{ start: Buffer.from('a'), end: Buffer.from('b') }];

describe("data store: the store's own records", () => {
  it('keep these bytes for ever', () => {
    assert.deepEqual(
      {
        identity: hex(sealMetadata(IDENTITY_KEY, STORED_IDENTITY, IDENTITY)),
        boot: hex(sealMetadata(BOOT_KEY, STORED_BOOT, 'boot')),
        history: hex(sealMetadata(HISTORY_KEY, STORED_HISTORY, { mode: 'draining', since: 200, floor: 300 })),
        groupKey: hex(groupKey(258)),
        group: hex(encodeGroup(groupKey(258), GROUP)),
        replacementKey: hex(replacementKey(258)),
        install: hex(sealMetadata(replacementKey(258), STORED_REPLACEMENT, { isInstall: true, ranges: RANGES })),
        chunk: hex(sealMetadata(chunkKey(1), STORED_CHUNK, 300)),
        removal: hex(sealMetadata(replacementKey(258), STORED_REPLACEMENT, { isInstall: false, ranges: [] })),
      },
      {
        identity: '479ebf7e010307636c7573746572',
        boot: '9f439bca04626f6f74',
        history: '552aa9b702c801ac02',
        groupKey: '810000000000000102',
        group: 'f42a5664ac0202c0843d05047374617465',
        replacementKey: '820000000000000102',
        install: '285ed5d7010101610162',
        chunk: '8c1afa68ac02',
        removal: 'b98e32ff0000',
      },
    );
  });

  it('are decoded into the parts that were encoded', () => {
    assert.deepEqual(
      openMetadata(IDENTITY_KEY, STORED_IDENTITY, sealMetadata(IDENTITY_KEY, STORED_IDENTITY, IDENTITY)),
      IDENTITY,
    );
    assert.equal(openMetadata(BOOT_KEY, STORED_BOOT, sealMetadata(BOOT_KEY, STORED_BOOT, 'boot')), 'boot');
    for (const mode of ['off', 'on', 'draining'] as const) {
      const history = { mode, since: 2 ** 52, floor: 7 };
      assert.deepEqual(
        openMetadata(HISTORY_KEY, STORED_HISTORY, sealMetadata(HISTORY_KEY, STORED_HISTORY, history)),
        history,
      );
    }
    const group = decodeGroup(groupKey(1), encodeGroup(groupKey(1), GROUP));
    assert.deepEqual({ ...group, state: Buffer.from(group.state) }, GROUP);
    assert.equal(groupOfKey(groupKey(2 ** 52 + 1)), 2 ** 52 + 1);
    const replacement = openMetadata(
      replacementKey(9),
      STORED_REPLACEMENT,
      sealMetadata(replacementKey(9), STORED_REPLACEMENT, { isInstall: true, ranges: RANGES }),
    );
    assert.equal(replacement.isInstall, true);
    assert.deepEqual(
      replacement.ranges.map(({ start, end }) => [hex(start), hex(end)]),
      [['61', '62']],
    );
  });

  it('are refused with any bit changed or any byte cut, and under the key of another', () => {
    const cases: [value: Uint8Array, decode: (value: Uint8Array) => unknown][] = [
      [
        sealMetadata(IDENTITY_KEY, STORED_IDENTITY, IDENTITY),
        (value) => openMetadata(IDENTITY_KEY, STORED_IDENTITY, value),
      ],
      [sealMetadata(BOOT_KEY, STORED_BOOT, 'boot'), (value) => openMetadata(BOOT_KEY, STORED_BOOT, value)],
      [
        sealMetadata(HISTORY_KEY, STORED_HISTORY, { mode: 'on', since: 200, floor: 300 }),
        (value) => openMetadata(HISTORY_KEY, STORED_HISTORY, value),
      ],
      [encodeGroup(groupKey(1), GROUP), (value) => decodeGroup(groupKey(1), value)],
      [
        sealMetadata(replacementKey(1), STORED_REPLACEMENT, { isInstall: true, ranges: RANGES }),
        (value) => openMetadata(replacementKey(1), STORED_REPLACEMENT, value),
      ],
    ];
    for (const [value, decode] of cases) {
      decode(value);
      for (let at = 0; at < value.length; at++) {
        for (let bit = 0; bit < 8; bit++) {
          const flipped = Uint8Array.from(value);
          flipped[at] = (flipped[at] ?? 0) ^ (1 << bit);
          refused(() => decode(flipped));
        }
        refused(() => decode(value.subarray(0, at)));
      }
    }
    refused(() => decodeGroup(groupKey(2), encodeGroup(groupKey(1), GROUP)));
    refused(() => groupOfKey(Buffer.of(0x81, 1)));
  });
});

function refused(decode: () => unknown): void {
  assert.throws(decode, (error) => error instanceof KahunaError && error.code === 'DATA_DAMAGED');
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
