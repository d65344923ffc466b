/** Compiles the sources of a project with the TypeScript of this checkout. */
import { join } from 'node:path';
import ts from 'typescript';
import { PROJECT_FOLDER } from '../harness/kahuna.ts';

const OPTIONS = {
  target: 'es2022',
  lib: ['es2022'],
  strict: true,
  types: ['node'],
  typeRoots: [join(PROJECT_FOLDER, 'node_modules/@types')],
};
/** Checking the declarations of Node.js and of three copies of ioredis would take most of the time. */
const OF_OTHERS = /\/node_modules\/(?!kahuna\/dist\/)(?!.*\/node_modules\/)/;

/** Throws the errors in the sources and in the declarations of Kahuna. */
export function compile(folder: string, files: readonly string[], compilerOptions: object): void {
  const config = { compilerOptions: { ...OPTIONS, ...compilerOptions }, files };
  const { fileNames, options, errors } = ts.parseJsonConfigFileContent(config, ts.sys, folder);
  const host = ts.createCompilerHost(options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseForTypeErrors;
  const program = ts.createProgram(fileNames, options, host);
  const checked = program.getSourceFiles().filter(({ fileName }) => !OF_OTHERS.test(fileName));
  const diagnostics = [
    ...errors,
    ...program.getOptionsDiagnostics(),
    ...checked.flatMap((file) => [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)]),
    ...program.emit().diagnostics,
  ];
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, host));
}
