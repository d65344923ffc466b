/** Values of types that Kahuna lacks. Redis 8.8 dumped the array and the vector set. */
const hex = (digits: string): Buffer => Buffer.from(digits, 'hex');
const text = (characters: string): Buffer => Buffer.from(String.fromCharCode(characters.length) + characters, 'latin1');
const keyOf = (name: string, dump: Buffer): Buffer[] => [dump.subarray(0, 1), text(name), dump.subarray(1, -10)];

/** A short text, an integer, a double and a long text, and a cursor. */
export const ARRAY_DUMP = hex(
  '1c040100000301780101010000000000000002020000000000000c4003001b616c6f6e676572737472696e67746861746973' +
    '6e6f74736d616c6c0e00768dd3eccef1f90b',
);
const VECTOR_SET_DUMP = hex(
  '0781bde72da2bb1eb4000202020102500102000502656c05023f7f0206020102800100000002000220020002813f64f92e40' +
    '0f1bbd000e0023e644bf3d5102a0',
);
/** The id of the type ReJSON-RL. */
export const JSON_TYPE = hex('8145e25238df912c03');
/** One of each kind, and their end. */
const MODULE_VALUES = hex('0105' + '0240ff' + '0300000000' + '040000000000000000' + '05027b7d' + '00');

/** Without a checksum. The strings `first` and `last` lie around the rest, and `last` has metadata. */
export const FOREIGN_RDB = Buffer.concat([
  Buffer.from('REDIS0014'),
  ...[hex('f7'), JSON_TYPE, MODULE_VALUES],
  ...[hex('00'), text('first'), text('1')],
  ...keyOf('array', ARRAY_DUMP),
  ...keyOf('vectors', VECTOR_SET_DUMP),
  hex('fe02'),
  ...[hex('07'), text('json\x1b'), JSON_TYPE, MODULE_VALUES],
  ...[hex('f30101020304'), MODULE_VALUES, hex('00'), text('last'), text('2')],
  hex('ff0000000000000000'),
]);
