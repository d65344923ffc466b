/**
 * Numbers of Redis's dump format (rdb.h of Redis 8.8 and of Valkey 9.1). A dump is
 *
 *   u8 form | the value in that form | u16 version | u64 CRC-64 of all before it
 *
 * with lengths in one to nine bytes, the high bits first:
 *
 *   00llllll   01llllll llllllll   0x80 u32   0x81 u64 (both with the highest byte first)
 *
 * A text is its length and bytes, or, in place of the length, 0xc0 i8, 0xc1 i16, 0xc2 i32 for the digits of that
 * number, or 0xc3, length as compressed, length, bytes compressed by LZF.
 */
export const VERSION = 11;
/** The version of dumps with fields that expire: Redis 7.4. */
export const VERSION_OF_FIELD_TTL = 12;
/** The newest version whose dumps can be read: Redis 8.8. Kinds of values that it added have forms of their own. */
export const VERSION_MAX = 14;
/** Valkey 9. Its numbers of forms and opcodes are those of Redis 7.2, and then go their own way. */
export const VERSION_OF_VALKEY = 80;
/** Version and checksum. */
export const FOOTER_BYTES = 10;

export const FORMS = {
  string: 0,
  list: 1,
  set: 2,
  /** Scores as texts. */
  zsetOfTexts: 3,
  hash: 4,
  zset: 5,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  /** A sequence of ziplists. */
  listOfZiplists: 14,
  /** Streams of Redis 5 and 6, of 7.0, of 7.2, of 8.6, and of 8.8 (stream-form.ts). */
  stream5: 15,
  stream7: 19,
  stream: 21,
  stream86: 26,
  stream88: 27,
  hashListpack: 16,
  zsetListpack: 17,
  /** A sequence of listpacks, and of texts that are too long for them. */
  listOfListpacks: 18,
  setListpack: 20,
  /**
   * Hashes with fields that expire: i64 first time, then each field with its time minus the first one, plus 1 (0 =
   * never); or a listpack with field, value and time.
   */
  hashEnding: 24,
  hashEndingListpack: 25,
  /** Each field with its value and an i64 time (-1 = never). */
  hashEndingOfValkey: 22,
} as const;

/** Values of types that Kahuna lacks. An import finds their end, to skip them. */
export const UNSUPPORTED_FORMS = {
  /** The id of the type, and the values of a module. Vector sets have this form. */
  module: 7,
  array: 28,
} as const;

/** The values of a module are a sequence of tags, each followed by a length, a text or that many bytes. */
export const MODULE_VALUES: Readonly<Record<number, 'length' | 'text' | number>> = {
  1: 'length',
  2: 'length',
  3: 4,
  4: 8,
  5: 'text',
};
export const MODULE_VALUES_END = 0;
export const METADATA_CLASS_BYTES = 4;

export function hasValkeyNumbers(version: number): boolean {
  return version === VERSION_OF_VALKEY;
}

/** False if a dump or file of this version means something else by the number. */
export function hasForm(version: number, form: number): boolean {
  return hasValkeyNumbers(version) ? form <= FORMS.hashEndingOfValkey : form !== FORMS.hashEndingOfValkey;
}

export const LENGTH_32 = 0x80;
export const LENGTH_64 = 0x81;
export const INT_8 = 0xc0;
export const INT_16 = 0xc1;
export const INT_32 = 0xc2;
export const COMPRESSED = 0xc3;

/** Nodes of `listOfListpacks`. */
export const NODE_TEXT = 1;
export const NODE_LISTPACK = 2;

/**
 * An RDB file is
 *
 *   "REDIS" | version in four digits | records | `end` | u64 CRC-64 of all before it (0 = not computed)
 *
 * Valkey 9 begins with "VALKEY" and three digits instead.
 *
 * A record is one of these opcodes with its arguments, or a key: u8 form | name as a text | value as in a dump.
 */
export const OPCODES = {
  /** See key-metadata.ts. In Valkey, it is a migration of slots to this node: its name, and ranges of slots. */
  keyMetadata: 243,
  slotSizes: 244,
  library: 245,
  moduleState: 247,
  idleTime: 248,
  frequency: 249,
  property: 250,
  databaseSizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;
