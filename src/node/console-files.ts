import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** The build copies the folder, so this path leads to it from both src/node/ and dist/bin/. */
const FOLDER = new URL('../server/console/page/', import.meta.url);

/**
 * The files of the console's page by name, with those of the chart library. Read once, so that an upgrade does not
 * change a running node's page.
 */
export function readConsoleFiles(): ReadonlyMap<string, string> {
  const require = createRequire(import.meta.url);
  const paths: readonly (readonly [string, string | URL])[] = [
    ...readdirSync(FOLDER).map((name) => [name, new URL(name, FOLDER)] as const),
    ['uplot.js', require.resolve('uplot/dist/uPlot.esm.js')],
    ['uplot.css', require.resolve('uplot/dist/uPlot.min.css')],
  ];
  return new Map(paths.map(([name, path]) => [name, readFileSync(path, 'utf8')]));
}
