import { goldenSuite } from './golden-suite.ts';

describe('the options that Valkey added answer as there', () => {
  goldenSuite('valkey-options');
});
