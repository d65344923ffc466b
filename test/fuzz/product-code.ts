/** Tells the code of src/ from that of the tests in a bundle, so that only the product's coverage guides the fuzzer. */

/** esbuild begins the code of each source file with such a line. */
const FILE_HEADING = /^\/\/ (\S+\.[jt]s)$/gm;

/** Returns a function that is true for the offsets in the bundle's text that belong to src/. */
export function productCodeIn(bundle: string): (offset: number) => boolean {
  const isProduct = new Uint8Array(bundle.length);
  const headings = [...bundle.matchAll(FILE_HEADING)];
  for (const [at, { index, 1: path = '' }] of headings.entries()) {
    if (/^(\.\.\/)*src\//.test(path)) isProduct.fill(1, index, headings[at + 1]?.index);
  }
  if (!isProduct.includes(1)) throw new Error('the bundle names no file of src/, so coverage cannot guide the fuzzer');
  return (offset) => isProduct[offset] === 1;
}
