/**
 * Checks the platform when it is imported, so before the modules that embedded-main.ts imports after it. A dynamic
 * import of the server would make the bundle initialize all modules lazily, and turn their constants into variables.
 */
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna');
