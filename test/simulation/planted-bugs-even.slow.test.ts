/** The planted bugs at even positions of their list. */
import { plantedBugsSuite } from './planted-bugs-suite.ts';

plantedBugsSuite('even');
