/**
 * Command lines of the test programs: `--name value`, `--name=value` and `--flag`.
 */

export interface OptionSpec {
  readonly [name: string]: { readonly default: string | number | boolean; readonly doc: string };
}

export type OptionValues<Spec extends OptionSpec> = {
  readonly [Name in keyof Spec]: Widened<Spec[Name]['default']>;
};

type Widened<T> = T extends number ? number : T extends boolean ? boolean : string;

/** EX_USAGE of sysexits.h. The programs use the small exit codes for their results. */
const USAGE_CODE = 64;

/** Ends the process after printing help for `--help`, and after printing one line for an invalid argument. */
export function readOptions<Spec extends OptionSpec>(
  program: string,
  spec: Spec,
  argv: readonly string[],
): OptionValues<Spec> {
  if (argv.includes('--help') || argv.includes('-h')) endWithHelp(program, spec);
  const values: Record<string, string | number | boolean> = {};
  for (const [name, { default: fallback }] of Object.entries(spec)) values[name] = fallback;
  for (let index = 0; index < argv.length; index += 1) {
    const word = argv[index] ?? '';
    const [, name = '', attached] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (!Object.hasOwn(spec, name)) endWithUsageError(program, `unknown option ${word}`);
    const fallback = spec[name]?.default;
    if (typeof fallback === 'boolean') {
      if (attached !== undefined) endWithUsageError(program, `--${name} takes no value`);
      values[name] = true;
      continue;
    }
    const text = attached ?? argv[++index];
    if (text === undefined) endWithUsageError(program, `--${name} needs a value`);
    if (typeof fallback === 'number') {
      const value = text.trim() === '' ? Number.NaN : Number(text);
      // A negative default stands for "not given".
      const isValid = Number.isFinite(value) && (value >= 0 || value === fallback);
      if (!isValid) endWithUsageError(program, `--${name} needs a number of at least 0, not '${text}'`);
      values[name] = value;
    } else {
      values[name] = text;
    }
  }
  return values as OptionValues<Spec>; // a codec from argv to the types that the spec's defaults name
}

/** The names in the comma-separated value of an option, each of which must be known. An empty value selects all. */
export function readNames(program: string, text: string, known: readonly string[]): readonly string[] {
  const names = text === '' ? known : text.split(',');
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) endWithUsageError(program, `'${unknown}' is not one of ${known.join(', ')}`);
  return names;
}

export function endWithUsageError(program: string, message: string): never {
  console.error(`error: ${message} (see ${program} --help)`);
  process.exit(USAGE_CODE);
}

function endWithHelp(program: string, spec: OptionSpec): never {
  console.log(`usage: ${program} [options]`);
  for (const [name, { default: fallback, doc }] of Object.entries(spec)) {
    const shown = typeof fallback === 'boolean' ? '' : ` (default ${fallback === '' ? 'none' : fallback})`;
    console.log(`  --${name.padEnd(18)} ${doc}${shown}`);
  }
  process.exit(0);
}
