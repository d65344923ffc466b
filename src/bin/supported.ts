/**
 * The systems and versions of Node.js that Kahuna runs on. Each program checks them before it imports anything else. So
 * this file, the programs' entry files and their static imports keep to the syntax of Node.js 12: no `?.`, no `??`, and
 * no `await` at the top level.
 */

const SYSTEMS: readonly string[] = ['linux', 'darwin'];
/** The lowest minor version of each major version, as in `engines` of package.json. */
const MINORS_MIN: ReadonlyMap<number, number> = new Map([
  [20, 19],
  [22, 0],
  [24, 0],
]);
const EXIT_UNSUPPORTED = 64;

/** Why Kahuna does not run there; null if it does. */
export function objectionTo(system: string, nodeVersion: string): string | null {
  if (!SYSTEMS.includes(system)) {
    const name = system === 'win32' ? 'Windows' : system;
    return `${name} is not supported: use Linux or macOS (on Windows, use WSL 2)`;
  }
  const [major = 0, minor = 0] = nodeVersion.split('.').map(Number);
  const minorMin = MINORS_MIN.get(major);
  if (minorMin !== undefined && minor >= minorMin) return null;
  return `Node.js ${nodeVersion} is not supported: use Node.js 20 (from 20.19), 22 or 24`;
}

/** Exits with a one-line message unless Kahuna runs here, or the user accepts the risk. */
export function mustBeSupported(program: string): void {
  const objection = objectionTo(process.platform, process.versions.node);
  if (objection === null || process.env['KAHUNA_ALLOW_UNSUPPORTED'] === 'yes') return;
  process.stderr.write(`${program}: ${objection}, or set KAHUNA_ALLOW_UNSUPPORTED=yes to run it at your own risk\n`);
  process.exit(EXIT_UNSUPPORTED);
}
