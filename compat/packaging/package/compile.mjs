/**
 * Compiles with the TypeScript of the current folder: `node compile.mjs TSCONFIG…`. Unlike tsc, it checks the
 * declarations of Kahuna but not those of Node.js and of three copies of ioredis, which would take most of the time.
 */
import { createRequire } from 'node:module';

const ts = createRequire(`${process.cwd()}/`)('typescript');
const OF_OTHERS = /\/node_modules\/(?!kahuna\/dist\/)(?!.*\/node_modules\/)/;

for (const path of process.argv.slice(2)) {
  const { config } = ts.readConfigFile(path, ts.sys.readFile);
  const { fileNames, options, errors } = ts.parseJsonConfigFileContent(config, ts.sys, process.cwd());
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
  process.stdout.write(ts.formatDiagnostics(diagnostics, host));
  if (diagnostics.length > 0) process.exitCode = 1;
}
