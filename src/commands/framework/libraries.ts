/**
 * All libraries of the cluster at one point in time: an immutable value. As text it has a line for each library, a JSON
 * array of its name, its code, and its functions with name, description and flags.
 */
import { fail, genericError } from '../../resp/errors.ts';
import type { Library, LibraryFunction, ScriptFlag } from '../../scripting/library.ts';

/** Libraries of the cluster, and bytes of them all as text: one atomic change of the data store holds them. */
const LIBRARIES_MAX = 1_000;
const LIBRARIES_BYTES_MAX = 900_000;

export interface FoundFunction {
  readonly library: Library;
  readonly called: LibraryFunction;
}

type StoredFunction = readonly [name: string, description: string | null, flags: readonly ScriptFlag[]];
type StoredLibrary = readonly [name: string, code: string, functions: readonly StoredFunction[]];

export class Libraries {
  static readonly none = new Libraries(new Map());

  /** In the order of their names. */
  readonly #byName: ReadonlyMap<string, Library>;
  /** By name in lower case. */
  readonly #functions = new Map<string, FoundFunction>();

  /** Throws ReplyError if two libraries have the same function. */
  private constructor(libraries: ReadonlyMap<string, Library>) {
    this.#byName = new Map([...libraries].sort(([a], [b]) => (a < b ? -1 : 1)));
    for (const library of this.#byName.values()) {
      for (const called of library.functions) {
        const name = called.name.toLowerCase();
        if (this.#functions.has(name)) fail(genericError(`Function ${called.name} already exists`));
        this.#functions.set(name, { library, called });
      }
    }
  }

  get count(): number {
    return this.#byName.size;
  }

  get functionCount(): number {
    return this.#functions.size;
  }

  get codeBytes(): number {
    return this.all().reduce((sum, { code }) => sum + code.length, 0);
  }

  all(): readonly Library[] {
    return [...this.#byName.values()];
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** Case-insensitive. */
  find(functionName: string): FoundFunction | undefined {
    return this.#functions.get(functionName.toLowerCase());
  }

  /** Returns a copy with these libraries added, replacing those of the same names. Throws ReplyError. */
  with(libraries: readonly Library[]): Libraries {
    const names = new Set(libraries.map(({ name }) => name));
    for (const { name } of libraries.flatMap(({ functions }) => functions)) {
      const known = this.find(name)?.library.name;
      if (known !== undefined && !names.has(known)) fail(genericError(`Function ${name} already exists`));
    }
    return new Libraries(new Map([...this.#byName, ...libraries.map((library) => [library.name, library] as const)]));
  }

  without(name: string): Libraries {
    return new Libraries(new Map([...this.#byName].filter(([one]) => one !== name)));
  }

  /** One character per byte. Throws ReplyError past a limit. */
  toText(): string {
    if (this.count > LIBRARIES_MAX) fail(genericError(`there are at most ${LIBRARIES_MAX} libraries`));
    const text = this.all()
      .map((library) => `${JSON.stringify(storedOf(library))}\n`)
      .join('');
    if (text.length <= LIBRARIES_BYTES_MAX) return text;
    return fail(genericError(`all libraries together take at most ${LIBRARIES_BYTES_MAX} bytes`));
  }

  static fromText(text: string): Libraries {
    const lines = text.split('\n').filter((line) => line !== '');
    return new Libraries(new Map(lines.map((line) => libraryOf(JSON.parse(line) as StoredLibrary))));
  }
}

function storedOf({ name, code, functions }: Library): StoredLibrary {
  return [name, code, functions.map((one) => [one.name, one.description, one.flags])];
}

function libraryOf([name, code, functions]: StoredLibrary): readonly [string, Library] {
  const all = functions.map(([called, description, flags]) => ({ name: called, description, flags }));
  return [name, { name, code, functions: all }];
}
