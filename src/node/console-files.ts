import { readdirSync, readFileSync } from 'node:fs';

/** The build copies the folder, so this path leads to it from both src/node/ and dist/bin/. */
const FOLDER = new URL('../server/console/page/', import.meta.url);

/** The files of the console's page by name. Read once, so that an upgrade does not change a running node's page. */
export function readConsoleFiles(): ReadonlyMap<string, string> {
  return new Map(readdirSync(FOLDER).map((name) => [name, readFileSync(new URL(name, FOLDER), 'utf8')]));
}
