/** The scenarios of the stream commands and options that Redis 8 has added. */
import { goldenSuite } from './golden-suite.ts';

describe('the stream commands of Redis 8 answer as it does', () => {
  goldenSuite('streams-8');
});
