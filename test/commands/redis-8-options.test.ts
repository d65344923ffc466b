import { goldenSuite } from './golden-suite.ts';

describe('the options that Redis 8 added answer as there', () => {
  goldenSuite('redis-8-options');
});
