/**
 * Declarative codecs. A schema states a layout once; the encoder, the decoder and the TypeScript type follow from it:
 *
 *   import * as s from '../base/schema.ts';
 *   const FENCE = s.struct({ group: s.groupId, numbers: s.list(s.u64) });
 *   type Fence = s.Infer<typeof FENCE>;
 *   const fence = s.decode(FENCE, s.encode(FENCE, { group: 1, numbers: [7] }));
 *
 * A schema adds no bytes of its own: fields follow each other in the order of their declaration, in the encodings of
 * bytes.ts. Any object with `write` and `read` is a schema, so an irregular or hot part can be written by hand.
 *
 * Input is not trusted. Bytes that end early, follow the end, or hold a value that the schema does not allow throw
 * KahunaError 'BYTES_MALFORMED'. A count reserves no memory, so a false one fails at the end of the input. Writers do
 * not check what readers refuse.
 */
import { isUtf8 } from 'node:buffer';
import { assert } from './assert.ts';
import { ByteReader, ByteWriter } from './bytes.ts';
import { KahunaError } from './errors.ts';
import type { GroupId, LogIndex, NodeId, Slot, Term, Timestamp } from './ids.ts';
import { appendLatin1, readLatin1 } from './latin1.ts';

export interface Schema<T> {
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}

/** The type of the values of a schema. */
export type Infer<S> = S extends { read(reader: ByteReader): infer T } ? T : never;

// ---------------------------------------------------------------------------------------------------------------
// Whole messages

const KEPT_BYTES_MAX = 64 * 1024;
/** Reused, because memory outside the heap is expensive to allocate. Null while it is in use. */
let idleWriter: ByteWriter | null = null;

/** The bytes belong to the caller. */
export function encode<T>(schema: Schema<T>, value: NoInfer<T>): Buffer {
  const writer = idleWriter ?? new ByteWriter(1024);
  idleWriter = null;
  schema.write(writer, value);
  const encoded = Buffer.from(writer.finish());
  writer.reset(KEPT_BYTES_MAX);
  idleWriter = writer;
  return encoded;
}

/** Reads all of `input`. */
export function decode<T>(schema: Pick<Schema<T>, 'read'>, input: Uint8Array): T {
  const reader = new ByteReader(input);
  const value = schema.read(reader);
  reader.expectEnd();
  return value;
}

class Refusal extends KahunaError<'BYTES_MALFORMED'> {}

/** Throws because bytes were read that stand for no allowed value. */
export function refuse(why: string): never {
  throw new Refusal('BYTES_MALFORMED', why);
}

/** Gives the refusals of a schema another error code, and names `what` was being read. Truncation keeps its code. */
export function refusing<T>(code: string, what: string, schema: Schema<T>): Schema<T> {
  return {
    write: (writer, value) => schema.write(writer, value),
    read(reader) {
      try {
        return schema.read(reader);
      } catch (error) {
        throw error instanceof Refusal ? new KahunaError(code, `${what} cannot be read: ${error.message}`) : error;
      }
    },
  };
}

// ---------------------------------------------------------------------------------------------------------------
// Conversions and checks

/** Values that are stored as those of another schema. `fromStored` may call `refuse`. */
export function map<S, T>(schema: Schema<S>, fromStored: (stored: S) => T, toStored: (value: T) => S): Schema<T> {
  return {
    write: (writer, value) => schema.write(writer, toStored(value)),
    read: (reader) => fromStored(schema.read(reader)),
  };
}

/** Refuses the values that are not valid, with the reason `why`. */
export function refine<T>(schema: Schema<T>, isValid: (value: T) => boolean, why: string): Schema<T> {
  return map(
    schema,
    (value) => (isValid(value) ? value : refuse(why)),
    (value) => value,
  );
}

/** Both limits are inclusive. */
export function range<T extends number>(schema: Schema<T>, min: number, max: number): Schema<T> {
  return map(
    schema,
    (value) => (value >= min && value <= max ? value : refuse(`${value} is not between ${min} and ${max}`)),
    (value) => value,
  );
}

// ---------------------------------------------------------------------------------------------------------------
// Numbers

export const u8: Schema<number> = { write: (writer, value) => writer.u8(value), read: (reader) => reader.u8() };
export const u16: Schema<number> = { write: (writer, value) => writer.u16(value), read: (reader) => reader.u16() };
export const u32: Schema<number> = { write: (writer, value) => writer.u32(value), read: (reader) => reader.u32() };
export const u64: Schema<number> = { write: (writer, value) => writer.u64(value), read: (reader) => reader.u64() };
export const varint: Schema<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.varint(),
};

/** @alias */
export const slot: Schema<Slot> = u16;
/** @alias */
export const groupId: Schema<GroupId> = u32;
/** @alias */
export const nodeId: Schema<NodeId> = u32;
/** @alias */
export const term: Schema<Term> = u64;
/** @alias */
export const logIndex: Schema<LogIndex> = u64;
/** @alias */
export const timestamp: Schema<Timestamp> = u64;

/** One byte: the position of the value in `values`, plus `first`. */
export function enumeration<const T>(values: readonly T[], first = 0): Schema<T> {
  return map(
    range(u8, first, first + values.length - 1),
    (number) => values[number - first] as T,
    (value) => {
      assert(values.includes(value), 'a value is not part of its enumeration');
      return values.indexOf(value) + first;
    },
  );
}

/** One byte, 0 or 1. */
export const bool: Schema<boolean> = {
  write: (writer, value) => writer.u8(value ? 1 : 0),
  read(reader) {
    const byte = reader.u8();
    return byte <= 1 ? byte === 1 : refuse(`${byte} is neither 0 nor 1`);
  },
};

// ---------------------------------------------------------------------------------------------------------------
// Bytes and texts

/** No bytes: the given value. As the count of a list or the length of bytes, it makes their number fixed. */
export function constant<const T>(value: T): Schema<T> {
  return {
    write: (_writer, written) => assert(written === value, 'a value differs from the constant of its schema'),
    read: () => value,
  };
}

/** Bytes after their number. The result is a view of the input: see `buffer`. */
export function bytesAfter(length: Schema<number>): Schema<Uint8Array> {
  return {
    write(writer, value) {
      length.write(writer, value.length);
      writer.bytes(value);
    },
    read: (reader) => reader.bytes(length.read(reader)),
  };
}

/** The result has its own memory, and so outlives the input. */
function copied(schema: Schema<Uint8Array>): Schema<Buffer> {
  return map(
    schema,
    (view): Buffer => Buffer.from(view),
    (value) => value,
  );
}

export function text(schema: Schema<Uint8Array>, encoding: 'latin1' | 'utf8' | 'hex'): Schema<string> {
  return map(
    schema,
    (view) => Buffer.from(view.buffer, view.byteOffset, view.length).toString(encoding),
    (value) => Buffer.from(value, encoding),
  );
}

/** All bytes up to the end of the input, as a view. */
export const rest: Schema<Uint8Array> = {
  write: (writer, value) => writer.bytes(value),
  read: (reader) => reader.rest(),
};

// Each of these follows its length, which is a varint.
export const bytes = bytesAfter(varint);
export const buffer = copied(bytes);
export const utf8 = text(bytes, 'utf8');
/** As `utf8`, but refuses bytes that are not valid UTF-8. */
export const validUtf8 = text(refine(bytes, isUtf8, 'it holds bytes that are no text'), 'utf8');
export const latin1: Schema<string> = { write: appendLatin1, read: readLatin1 };

/** The number of the format in one byte, then the value. Other formats are refused. */
export function versioned<T>(format: number, schema: Schema<T>): Schema<T> {
  return {
    write(writer, value) {
      writer.u8(format);
      schema.write(writer, value);
    },
    read(reader) {
      const found = reader.u8();
      return found === format ? schema.read(reader) : refuse(`its format is ${found}, this version knows ${format}`);
    },
  };
}

/** A whole message inside the bytes of `outer`. */
export function nested<T>(schema: Schema<T>, outer = bytes): Schema<T> {
  return map(
    outer,
    (view) => decode(schema, view),
    (value) => encode(schema, value),
  );
}

// ---------------------------------------------------------------------------------------------------------------
// Lists and absent values

/** Items after their number; a `range` as `count` bounds the list. An item must have at least one byte. */
export function list<T>(item: Schema<T>, count = varint): Schema<readonly T[]> {
  return {
    write(writer, values) {
      count.write(writer, values.length);
      for (const value of values) item.write(writer, value);
    },
    read(reader) {
      const values: T[] = [];
      for (let left = count.read(reader); left > 0; left--) values.push(item.read(reader));
      return values;
    },
  };
}

/** Items up to the end of the input. An item must have at least one byte. */
export function repeated<T>(item: Schema<T>): Schema<readonly T[]> {
  return {
    write(writer, values) {
      for (const value of values) item.write(writer, value);
    },
    read(reader) {
      const values: T[] = [];
      while (reader.remaining > 0) values.push(item.read(reader));
      return values;
    },
  };
}

/** The byte 0 for null, or the byte 1 and the value. */
export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  return {
    write(writer, value) {
      bool.write(writer, value !== null);
      if (value !== null) schema.write(writer, value);
    },
    read: (reader) => (bool.read(reader) ? schema.read(reader) : null),
  };
}

/** A last field that older versions do not write. Undefined stands for its absence. */
export function trailing<T>(schema: Schema<T>): Schema<T | undefined> {
  return {
    write(writer, value) {
      if (value !== undefined) schema.write(writer, value);
    },
    read: (reader) => (reader.remaining === 0 ? undefined : schema.read(reader)),
  };
}

// ---------------------------------------------------------------------------------------------------------------
// Objects

type Fields = Readonly<Record<string, Schema<unknown>>>;
type Flat<T> = { [Name in keyof T]: T[Name] } & {};
type OptionalNames<F> = { [Name in keyof F]: undefined extends Infer<F[Name]> ? Name : never }[keyof F];
type StructOf<F> = Flat<
  { readonly [Name in Exclude<keyof F, OptionalNames<F>>]: Infer<F[Name]> } & {
    readonly [Name in OptionalNames<F>]?: Exclude<Infer<F[Name]>, undefined>;
  }
>;

/** The fields in the order of their declaration. A field that is read as undefined is left out of the object. */
export function struct<F extends Fields>(fields: F): Schema<StructOf<F>> {
  const members = Object.entries(fields).map(([name, schema]) => ({ name, schema }));
  return {
    write(writer, value) {
      for (const { name, schema } of members) schema.write(writer, (value as Record<string, unknown>)[name]);
    },
    read(reader) {
      const value: Record<string, unknown> = {};
      for (const { name, schema } of members) {
        const field = schema.read(reader);
        if (field !== undefined) value[name] = field;
      }
      return value as StructOf<F>;
    },
  };
}

/** One byte of booleans, each with its bit. Other bits are refused. */
export function flags<Name extends string>(bits: Record<Name, number>): Schema<Readonly<Record<Name, boolean>>> {
  const names = Object.keys(bits) as Name[];
  const known = names.reduce((byte, name) => byte | bits[name], 0);
  return {
    write: (writer, value) => writer.u8(names.reduce((byte, name) => (value[name] ? byte | bits[name] : byte), 0)),
    read(reader) {
      const byte = reader.u8();
      if ((byte & ~known) !== 0) refuse(`the flags ${byte} are unknown`);
      const value = {} as Record<Name, boolean>;
      for (const name of names) value[name] = (byte & bits[name]) !== 0;
      return value;
    },
  };
}

type MergeOf<Parts> = Parts extends [infer First, ...infer Others] ? Infer<First> & MergeOf<Others> : unknown;

/** One object with the fields of all parts, in their order. */
export function merge<Parts extends Schema<object>[]>(...parts: Parts): Schema<MergeOf<Parts>> {
  return {
    write(writer, value) {
      for (const part of parts) part.write(writer, value as object);
    },
    read(reader) {
      const value = {};
      for (const part of parts) Object.assign(value, part.read(reader));
      return value as MergeOf<Parts>;
    },
  };
}

type Variants = Readonly<Record<string, readonly [tag: number, content: Fields | Schema<object>]>>;
type ContentOf<C> = C extends Schema<object> ? Infer<C> : StructOf<C>;
type UnionOf<Key extends string, V extends Variants> = {
  [Name in keyof V]: Flat<{ readonly [_ in Key]: Name } & ContentOf<V[Name][1]>>;
}[keyof V];

/**
 * The tag of a variant in one byte, then its content: fields as in `struct`, or the schema of an object. The property
 * `key` of a value holds the name of its variant.
 */
export function union<Key extends string, V extends Variants>(key: Key, variants: V): Schema<UnionOf<Key, V>> {
  const all = Object.entries(variants).map(([name, [tag, content]]) => {
    const named = { [key]: constant(name) };
    const schema: Schema<unknown> = isSchema(content)
      ? merge(struct(named), content)
      : struct({ ...named, ...content });
    return { name, tag, schema };
  });
  const byName = new Map(all.map((variant) => [variant.name, variant]));
  const byTag = new Map(all.map((variant) => [variant.tag, variant.schema]));
  assert(byTag.size === all.length, 'two variants have the same tag');
  return {
    write(writer, value) {
      const variant = byName.get((value as Record<Key, string>)[key]);
      assert(variant !== undefined, 'a value is no variant of its union');
      writer.u8(variant.tag);
      variant.schema.write(writer, value);
    },
    read(reader) {
      const tag = reader.u8();
      return (byTag.get(tag) ?? refuse(`there is no kind ${tag}`)).read(reader) as UnionOf<Key, V>;
    },
  };
}

function isSchema(content: Fields | Schema<object>): content is Schema<object> {
  return typeof content.read === 'function';
}
