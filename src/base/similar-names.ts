/** Finds the name that a mistyped one was meant to be. */

/** The closest name, in any letter case; undefined if none is close. The first of equally close names wins. */
export function closestName(typed: string, names: Iterable<string>, editsMax = editsFor(typed)): string | undefined {
  let closest: string | undefined;
  let fewest = editsMax + 1;
  for (const name of names) {
    if (Math.abs(name.length - typed.length) >= fewest) continue;
    const edits = editsBetween(typed.toLowerCase(), name.toLowerCase());
    if (edits < fewest) [closest, fewest] = [name, edits];
  }
  return closest;
}

/** The end of a message about an unknown name; empty without a suggestion. */
export function didYouMean(name: string | undefined, prefix = ''): string {
  return name === undefined ? '' : `; did you mean ${prefix}${name}?`;
}

/** With more edits, a short word would resemble anything. */
function editsFor({ length }: string): number {
  if (length < 3) return 0;
  if (length < 6) return 1;
  return length < 14 ? 2 : 3;
}

/** The Damerau-Levenshtein distance: insertions, deletions, replacements, and swaps of neighbours. */
function editsBetween(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const replaced = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      const swapped = isSwap ? (beforeLast[j - 2] ?? 0) + 1 : replaced;
      row.push(Math.min((last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1, replaced, swapped));
    }
    [beforeLast, last] = [last, row];
  }
  return last[b.length] ?? 0;
}
