/**
 * Doubles in the digits that Redis 7.2 prints (src/util.c d2string, deps/fpconv emit_digits): the shortest that read
 * back as the same number; whole numbers up to 2^62 without exponent; `inf`, `-inf`, `nan`, `-0`. ZSCAN and Lua use
 * C's `%g` instead.
 *
 * JavaScript finds the same shortest digits but switches to exponents at other values (0.00001 and 1e21), so only the
 * digits are taken from it.
 */

/** Redis casts to a 64-bit integer within ± LLONG_MAX / 2, which as a double is 2^62. */
const WHOLE_MAX = 2 ** 62;
const FIXED_MAX = 1e21;
/** Enough digits to recognise a tie when rounding to 17 digits or fewer. */
const TIE_DIGITS = 60;

export function formatDouble(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (value === Number.POSITIVE_INFINITY) return 'inf';
  if (value === Number.NEGATIVE_INFINITY) return '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isSafeInteger(value)) return `${value}`;
  if (Number.isInteger(value) && Math.abs(value) <= WHOLE_MAX && Math.abs(value) < FIXED_MAX) return `${BigInt(value)}`;
  return value < 0 ? `-${layOut(-value, 17)}` : layOut(value, 18);
}

/** C's `%.{precision}g`, with precision from 1 to 17; exact, ties to even. */
export function formatG(value: number, precision: number): string {
  if (value === 0 || !Number.isFinite(value)) return formatDouble(value);
  const magnitude = Math.abs(value);
  if (Number.isSafeInteger(value) && magnitude < 10 ** precision) return `${value}`;
  const sign = value < 0 ? '-' : '';
  const { digits, exponent } = roundToDigits(magnitude, precision);
  const significant = digits.replace(/0+$/, '');
  if (exponent < -4 || exponent >= precision) {
    const fraction = significant.length > 1 ? `.${significant.slice(1)}` : '';
    const power = Math.abs(exponent);
    return `${sign}${significant.charAt(0)}${fraction}e${exponent < 0 ? '-' : '+'}${power < 10 ? '0' : ''}${power}`;
  }
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${significant}`;
  if (significant.length <= exponent + 1) return `${sign}${significant.padEnd(exponent + 1, '0')}`;
  return `${sign}${significant.slice(0, exponent + 1)}.${significant.slice(exponent + 1)}`;
}

function roundToDigits(magnitude: number, precision: number): { digits: string; exponent: number } {
  const rounded = split(magnitude.toExponential(precision - 1));
  const exact = split(magnitude.toExponential(TIE_DIGITS));
  const rest = exact.digits.slice(precision);
  // JavaScript rounds a tie up, C to the even digit: undo the rounding if the digit was even.
  if (rest.startsWith('5') && /^50*$/.test(rest) && Number(exact.digits.charAt(precision - 1)) % 2 === 0) {
    return { digits: exact.digits.slice(0, precision), exponent: exact.exponent };
  }
  return rounded;
}

function split(exponential: string): { digits: string; exponent: number } {
  const [mantissa = '', power = ''] = exponential.split('e');
  return { digits: mantissa.replace('.', ''), exponent: Number(power) };
}

/** `value` is positive and finite; `digitsMax` limits the digits of the scientific form, as in fpconv. */
function layOut(value: number, digitsMax: number): string {
  const { digits, exponent } = split(value.toExponential());
  // value = digits × 10^scale
  const scale = exponent - (digits.length - 1);
  const magnitude = Math.abs(exponent);
  if (scale >= 0 && magnitude < digits.length + 7) return digits + '0'.repeat(scale);
  if (scale < 0 && (scale > -7 || magnitude < 4)) {
    const point = digits.length + scale;
    if (point <= 0) return `0.${'0'.repeat(-point)}${digits}`;
    return `${digits.slice(0, point)}.${digits.slice(point)}`;
  }
  const shown = digits.slice(0, digitsMax);
  const fraction = shown.length > 1 ? `.${shown.slice(1)}` : '';
  return `${shown.charAt(0)}${fraction}e${exponent < 0 ? '-' : '+'}${magnitude}`;
}
