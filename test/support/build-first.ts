/** Brings `dist/` up to date before a parallel run, so that no process builds it while another one starts a server. */
import { kahunaServer } from '../../compat/harness/kahuna.ts';

export function mochaGlobalSetup(): void {
  kahunaServer();
}
