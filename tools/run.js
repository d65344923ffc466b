/** Runs a test program as a bundle: `node tools/run.js [OPTIONS OF NODE.JS] FILE.ts [ARGUMENTS]`. */
import { argumentsFor, handOver } from './launcher.js';

const USAGE_ERROR_CODE = 64;

const words = process.argv.slice(2);
const fileAt = words.findIndex((word) => !word.startsWith('-'));
if (fileAt < 0) {
  console.error('usage: node tools/run.js [OPTIONS OF NODE.JS] FILE.ts [ARGUMENTS]');
  process.exit(USAGE_ERROR_CODE);
}
handOver([...words.slice(0, fileAt), ...(await argumentsFor(words[fileAt])), ...words.slice(fileAt + 1)]);
