/** Geo: every command of the group. */
import * as fc from 'fast-check';

import { floatText, key as anyKey, list, maybe, options, value, weighted, words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

/**
 * Keys of their own with up to six members. With COUNT, Redis has no certain order of more that are equally far; and it
 * misses some members whose scores ZADD has set.
 */
const searched = fc.constantFrom('geo1', 'geo2', 'geo3');
const key = weighted([
  [12, searched],
  [1, anyKey],
]);
const member = weighted([
  [12, fc.constantFrom('a', 'b', 'c', 'd', 'e')],
  [1, fc.constant('\0\xff\r\n')],
]);
/** The edges of the map are missing: Redis does not always find members there. */
const longitude = weighted([
  [8, fc.constantFrom('0', '13.361389', '15.087269', '-0.001', '179.9', '-179.9', '-74')],
  [2, fc.integer({ min: -179, max: 179 }).map(String)],
  [1, fc.constantFrom('180.1', '-1e300', 'inf', '200')],
  [1, floatText],
]);
const latitude = weighted([
  [8, fc.constantFrom('0', '38.115556', '37.502669', '0.001', '60', '-33.9')],
  [2, fc.integer({ min: -80, max: 80 }).map(String)],
  [1, fc.constantFrom('85.06', '-90', '1e5')],
]);
const unit = weighted([
  [12, fc.constantFrom('m', 'km', 'KM', 'ft', 'Mi')],
  [1, fc.constantFrom('', 'yd', 'kms')],
]);
const size = weighted([
  [8, fc.constantFrom('0', '1', '100', '200', '1000', '5000', '200000')],
  [2, fc.double({ min: 0, max: 20_000, noNaN: true }).map(String)],
  [1, fc.constantFrom('-1', 'x', '', 'inf')],
]);

const count = words(
  'COUNT',
  fc.constantFrom('1', '2', '3', '100', '0', '-1', 'x', '9223372036854775807'),
  maybe('ANY'),
);
const center = weighted([
  [4, words('FROMMEMBER', member)],
  [4, words('FROMLONLAT', longitude, latitude)],
  [1, words()],
]);
const shape = weighted([
  [4, words('BYRADIUS', size, unit)],
  [4, words('BYBOX', size, size, unit)],
  [1, words()],
]);
const details = options('ASC', 'DESC', 'ANY', count, 'WITHDIST', 'WITHCOORD', 'WITHHASH');
const storing = options('ASC', 'DESC', count, words('STORE', key), words('STOREDIST', key), 'WITHDIST');

export const geoCommands: readonly CommandGenerator[] = [
  {
    name: 'GEOADD',
    weight: 5,
    args: words(key, options('NX', 'XX', 'CH'), list(words(longitude, latitude, member), 1, 4), maybe(value)),
  },
  { name: 'GEODIST', weight: 2, args: words(key, member, member, maybe(unit)) },
  { name: 'GEOHASH', weight: 1, args: words(key, list(member, 0, 3)) },
  { name: 'GEOPOS', weight: 1, args: words(key, list(member, 0, 3)) },
  { name: 'GEOSEARCH', weight: 4, args: words(searched, center, shape, details) },
  {
    name: 'GEOSEARCHSTORE',
    weight: 2,
    args: words(key, searched, center, shape, options('ASC', 'DESC', count, 'STOREDIST', 'WITHHASH')),
  },
  { name: 'GEORADIUS', weight: 2, args: words(searched, longitude, latitude, size, unit, storing) },
  { name: 'GEORADIUS_RO', weight: 1, args: words(searched, longitude, latitude, size, unit, details) },
  { name: 'GEORADIUSBYMEMBER', weight: 2, args: words(searched, member, size, unit, storing) },
  { name: 'GEORADIUSBYMEMBER_RO', weight: 1, args: words(searched, member, size, unit, details) },
];
