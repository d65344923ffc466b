/**
 * Small WebAssembly modules that are generated at run time, because Lua's function table accepts only functions that
 * WebAssembly exports. Each imports functions as "m" "0", "1" …, and exports functions under such numbers.
 */
import { encode, varint } from '../base/schema.ts';

/** The magic number of a module, and version 1. */
const HEADER = Buffer.from('\0asm\x01\0\0\0', 'latin1');
const SECTION = { types: 1, imports: 2, functions: 3, exports: 7, code: 10 } as const;
const OP = { if: 0x04, end: 0x0b, call: 0x10, localGet: 0x20, constant: 0x41, shiftRight: 0x76 } as const;
const NO_RESULT = 0x40;
const FUNCTION_KIND = 0;

/** Indices of TYPES. */
export const FUNCTION_TYPES = { cFunction: 0, hook: 1, allocator: 2, notification: 3 } as const;
type FunctionType = (typeof FUNCTION_TYPES)[keyof typeof FUNCTION_TYPES];
const TYPES = [signature(1, 1), signature(2, 0), signature(4, 1), signature(0, 0)];

/** Exports the `count` functions that it imports. */
export function trampolineModule(count: number, type: FunctionType): Uint8Array {
  const types = new Array<FunctionType>(count).fill(type);
  return moduleOf(types, section(SECTION.exports, [...types.keys()].map(exportOf)));
}

/**
 * Imports a lua_Alloc and a function without parameters. Exports a lua_Alloc that calls the second of them first if the
 * new size has more than `sizeBits` bits. A wrapper in JavaScript would slow down every allocation.
 */
export function allocatorModule(sizeBits: number): Uint8Array {
  const [allocate, notify, wrapper] = [0, 1, 2];
  const [parameters, newSize] = [[0, 1, 2, 3], 3];
  const isLarge = [OP.localGet, newSize, OP.constant, sizeBits, OP.shiftRight];
  const notifying = [...isLarge, OP.if, NO_RESULT, OP.call, notify, OP.end];
  const allocating = [...parameters.flatMap((index) => [OP.localGet, index]), OP.call, allocate];
  const noLocals = vector([]);
  return moduleOf(
    [FUNCTION_TYPES.allocator, FUNCTION_TYPES.notification],
    section(SECTION.functions, [[FUNCTION_TYPES.allocator]]),
    section(SECTION.exports, [exportOf(wrapper)]),
    section(SECTION.code, [sized([...noLocals, ...notifying, ...allocating, OP.end])]),
  );
}

function moduleOf(imported: readonly FunctionType[], ...sections: readonly number[][]): Uint8Array {
  const imports = imported.map((type, index) => [...name('m'), ...name(`${index}`), FUNCTION_KIND, type]);
  const common = [...HEADER, ...section(SECTION.types, TYPES), ...section(SECTION.imports, imports)];
  return Uint8Array.from([...common, ...sections.flat()]);
}

/** All parameters and results are i32. */
function signature(parameterCount: number, resultCount: number): number[] {
  const [func, i32] = [0x60, 0x7f];
  return [func, ...[parameterCount, resultCount].flatMap((count) => sized(new Array<number>(count).fill(i32)))];
}

function exportOf(index: number): number[] {
  return [...name(`${index}`), FUNCTION_KIND, ...encode(varint, index)];
}

function section(id: number, items: readonly number[][]): number[] {
  return [id, ...sized(vector(items))];
}

function vector(items: readonly number[][]): number[] {
  return [...encode(varint, items.length), ...items.flat()];
}

function name(text: string): number[] {
  return sized([...Buffer.from(text, 'latin1')]);
}

function sized(bytes: readonly number[]): number[] {
  return [...encode(varint, bytes.length), ...bytes];
}
