/**
 * The settings by which Redis chooses the encoding of a collection; OBJECT ENCODING reports the encoding that Redis
 * would choose. The settings of streams, those behind OBJECT FREQ and `lock-keys` reach commands along with them.
 */
import { DEFAULT_FREQUENCY_SETTINGS } from './access-frequency.ts';

export const DEFAULT_ENCODING_LIMITS = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'list-max-listpack-size': -2,
  'set-max-intset-entries': 512,
  'set-max-listpack-entries': 128,
  'set-max-listpack-value': 64,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64,
  'stream-node-max-entries': 100,
  'stream-node-max-bytes': 4096,
  'stream-idmp-duration': 100,
  'stream-idmp-maxsize': 100,
  'lock-keys': '',
  ...DEFAULT_FREQUENCY_SETTINGS,
};

export type EncodingLimits = Readonly<typeof DEFAULT_ENCODING_LIMITS>;
