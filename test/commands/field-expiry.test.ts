/** Replies about fields that expire, as Redis 8.8 gives them: see golden/field-expiry.txt and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('commands for fields that expire answer as Redis', () => {
  goldenSuite('field-expiry');
});
