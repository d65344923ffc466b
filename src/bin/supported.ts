/**
 * The systems and versions of Node.js that Kahuna runs on. Each program checks them before it imports anything else. So
 * this file, the programs' entry files and their static imports use no syntax that is newer than
 * Node.js 18, and no newer function before the check.
 */

const SYSTEMS: readonly string[] = ['linux', 'darwin'];
/** The oldest version of Node.js, as in `engines` of package.json. */
const OLDEST = { major: 26, minor: 1 };
/** The newest major version on which the tests run. */
const TESTED_MAJOR_MAX = 26;
const EXIT_UNSUPPORTED = 64;

/** Why Kahuna does not run there; null if it does. */
export function objectionTo(system: string, nodeVersion: string): string | null {
  if (!SYSTEMS.includes(system)) {
    const name = system === 'win32' ? 'Windows' : system;
    return `${name} is not supported: use Linux or macOS (on Windows, use WSL 2)`;
  }
  const [major = 0, minor = 0] = nodeVersion.split('.').map(Number);
  if (major > OLDEST.major || (major === OLDEST.major && minor >= OLDEST.minor)) return null;
  return `Node.js ${nodeVersion} is not supported: use Node.js ${OLDEST.major}.${OLDEST.minor} or later`;
}

/**
 * Exits with a one-line message unless Kahuna runs here, and warns of a Node.js that is newer than the tested ones. It
 * does neither if the user accepts the risk.
 */
export function mustBeSupported(program: string): void {
  if (process.env['KAHUNA_ALLOW_UNSUPPORTED'] === 'yes') return;
  const version = process.versions.node;
  const objection = objectionTo(process.platform, version);
  if (objection !== null) {
    process.stderr.write(`${program}: ${objection}, or set KAHUNA_ALLOW_UNSUPPORTED=yes to run it at your own risk\n`);
    process.exit(EXIT_UNSUPPORTED);
  }
  if (Number.parseInt(version, 10) <= TESTED_MAJOR_MAX) return;
  process.stderr.write(
    `${program}: warning: Node.js ${version} is newer than the tested versions, which end with ${TESTED_MAJOR_MAX}; ` +
      'set KAHUNA_ALLOW_UNSUPPORTED=yes to hide this warning\n',
  );
}
