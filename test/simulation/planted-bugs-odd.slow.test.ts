/** The planted bugs at odd positions of their list. */
import { plantedBugsSuite } from './planted-bugs-suite.ts';

plantedBugsSuite('odd');
