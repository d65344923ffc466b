/** The range of C's `int`, which bounds many arguments and settings of Redis, and the libraries of Lua. */
export const INT32_MIN = -(2 ** 31);
export const INT32_MAX = 2 ** 31 - 1;
