/**
 * The grants of one lock: an immutable set with at most one grant for each owner.
 *
 * The problem: a semaphore may have a thousand holders, and each of them renews its lease every few seconds. A change
 * must neither write nor visit all grants.
 *
 * The idea: few grants are one list, which is stored in the key record. More are divided into *pages* by a hash of the
 * owner. A change replaces one page and shares the others, so only that page is written (../descriptor.ts, Paging).
 * Each page knows the totals of its grants, from which those of the whole set follow. Pages are added and removed one at
 * a time, by linear hashing (W. Litwin, 1980), so growth rewrites two pages and not all.
 *
 * Invariants: a set has either a list or at least two pages, each of which has a list; a list is in the order of its
 * tokens; a grant is in the page that `pageNumberOf` names.
 *
 * Hot path (bench: locks in compat/bench).
 */
import { mustExist } from '../../base/assert.ts';
import { hashOfName } from '../../base/maps/name-hash.ts';
import { storedClientBytes } from './client.ts';
import type { Grant } from './grant.ts';

/** The average above which a page is added. One is removed below half of it. It is not part of the stored format. */
const GRANTS_PER_PAGE = 8;
/** Part of the stored format. Owners that collide in one page only cost as much as one list of them. */
const OWNER_SEED = 0x2f6b3a17;
const NONE: readonly never[] = [];

export class Grants {
  /** Empty unless `isPaged`. */
  readonly pages: readonly Grants[];
  readonly length: number;
  /** The grant with the lowest token. All have its mode. */
  readonly any: Grant | undefined;
  readonly lowestToken: number;
  /** The sum of the permits. */
  readonly permits: number;
  readonly lowestLimit: number;
  /** Partition times (ms) at which the first and the last grant lapse; Infinity and 0 if there is none. */
  readonly firstEndMs: number;
  readonly lastEndMs: number;
  /** The stored size of the owners and their clients. */
  readonly textBytes: number;
  private readonly list: readonly Grant[];

  /** `list` must be in the order of its tokens. */
  static from(list: readonly Grant[]): Grants {
    return list.length === 0 ? NO_GRANTS : new Grants(list, NONE);
  }

  static fromPages(pages: readonly Grants[]): Grants {
    return pages.length === 1 ? pageAt(pages, 0) : new Grants(NONE, pages);
  }

  private constructor(list: readonly Grant[], pages: readonly Grants[]) {
    let { length } = list;
    let [any] = list;
    let lowestToken = any?.token ?? Number.POSITIVE_INFINITY;
    let permits = 0;
    let lowestLimit = Number.POSITIVE_INFINITY;
    let firstEndMs = Number.POSITIVE_INFINITY;
    let lastEndMs = 0;
    let textBytes = 0;
    for (const { owner, terms, expiresAtMs, client } of list) {
      permits += terms.permits;
      textBytes += owner.length + storedClientBytes(client);
      if (terms.limit < lowestLimit) lowestLimit = terms.limit;
      if (expiresAtMs < firstEndMs) firstEndMs = expiresAtMs;
      if (expiresAtMs > lastEndMs) lastEndMs = expiresAtMs;
    }
    for (const page of pages) {
      length += page.length;
      if (page.lowestToken < lowestToken) ({ any, lowestToken } = page);
      permits += page.permits;
      textBytes += page.textBytes;
      if (page.lowestLimit < lowestLimit) lowestLimit = page.lowestLimit;
      if (page.firstEndMs < firstEndMs) firstEndMs = page.firstEndMs;
      if (page.lastEndMs > lastEndMs) lastEndMs = page.lastEndMs;
    }
    this.list = list;
    this.pages = pages;
    this.length = length;
    this.any = any;
    this.lowestToken = lowestToken;
    this.permits = permits;
    this.lowestLimit = lowestLimit;
    this.firstEndMs = firstEndMs;
    this.lastEndMs = lastEndMs;
    this.textBytes = textBytes;
  }

  get isPaged(): boolean {
    return this.pages.length !== 0;
  }

  of(owner: string): Grant | undefined {
    const { list } = this.isPaged ? pageAt(this.pages, pageNumberOf(owner, this.pages.length)) : this;
    for (const grant of list) if (grant.owner === owner) return grant;
    return undefined;
  }

  some(holds: (grant: Grant) => boolean): boolean {
    return this.list.some(holds) || this.pages.some((page) => page.some(holds));
  }

  /** All grants in the order of their tokens. */
  inOrder(): readonly Grant[] {
    return this.isPaged ? merged(this.pages) : this.list;
  }

  /** At least the grants that `earlier` does not have. */
  changedSince(earlier: Grants): readonly Grant[] {
    if (this === earlier) return NONE;
    return this.isPaged ? merged(this.pages.filter((page, number) => page !== earlier.pages[number])) : this.list;
  }

  /** Replaces the grant of its owner, which has the same token, or adds a grant with a higher token than all. */
  with(grant: Grant): Grants {
    if (this.isPaged) return this.withPageOf(grant.owner, (page) => page.with(grant));
    const at = this.list.findIndex(({ owner }) => owner === grant.owner);
    return Grants.from(at === -1 ? this.list.concat(grant) : this.list.with(at, grant));
  }

  without(owner: string): Grants {
    if (this.isPaged) return this.withPageOf(owner, (page) => page.without(owner));
    return Grants.from(this.list.filter((grant) => grant.owner !== owner));
  }

  /** The grants that have not lapsed at this partition time. */
  liveAt(nowMs: number): Grants {
    if (this.firstEndMs > nowMs) return this;
    if (this.lastEndMs <= nowMs) return NO_GRANTS;
    if (this.isPaged) return Grants.fromPages(this.pages.map((page) => page.liveAt(nowMs)));
    return Grants.from(this.list.filter(({ expiresAtMs }) => expiresAtMs > nowMs));
  }

  /** `change` must keep the owner and the token. A page in which it changes nothing is shared. */
  map(change: (grant: Grant) => Grant): Grants {
    if (this.isPaged) return Grants.fromPages(this.pages.map((page) => page.map(change)));
    const list = this.list.map(change);
    return list.every((grant, i) => grant === this.list[i]) ? this : Grants.from(list);
  }

  get isBalanced(): boolean {
    const pageCount = this.pages.length || 1;
    return !hasTooFewPages(this.length, pageCount) && !hasTooManyPages(this.length, pageCount);
  }

  /** The same grants in a number of pages that suits them. */
  balanced(): Grants {
    const pages = this.isPaged ? [...this.pages] : [this];
    while (hasTooFewPages(this.length, pages.length)) {
      const added = pages.length;
      const { list } = pageAt(pages, originOf(added));
      const moves = ({ owner }: Grant): boolean => pageNumberOf(owner, added + 1) === added;
      pages[originOf(added)] = Grants.from(list.filter((grant) => !moves(grant)));
      pages.push(Grants.from(list.filter(moves)));
    }
    while (hasTooManyPages(this.length, pages.length)) {
      const removed = pages.length - 1;
      pages[originOf(removed)] = Grants.from(merged([pageAt(pages, originOf(removed)), pageAt(pages, removed)]));
      pages.pop();
    }
    return Grants.fromPages(pages);
  }

  private withPageOf(owner: string, change: (page: Grants) => Grants): Grants {
    const number = pageNumberOf(owner, this.pages.length);
    return Grants.fromPages(this.pages.with(number, change(pageAt(this.pages, number))));
  }
}

export const NO_GRANTS: Grants = Grants.fromPages(NONE);

/** Part of the stored format. */
export function pageNumberOf(owner: string, pageCount: number): number {
  const number = hashOfName(owner, OWNER_SEED) & (2 * highestBitOf(pageCount) - 1);
  return number < pageCount ? number : originOf(number);
}

/** The page that is split to create this one. */
function originOf(number: number): number {
  return number - highestBitOf(number);
}

function highestBitOf(number: number): number {
  return 1 << (31 - Math.clz32(number));
}

function hasTooFewPages(grantCount: number, pageCount: number): boolean {
  return grantCount > GRANTS_PER_PAGE * (pageCount + 1);
}

function hasTooManyPages(grantCount: number, pageCount: number): boolean {
  return pageCount > 1 && 2 * grantCount < GRANTS_PER_PAGE * pageCount;
}

function pageAt(pages: readonly Grants[], number: number): Grants {
  return mustExist(pages[number], 'a grant belongs to a page');
}

function merged(pages: readonly Grants[]): readonly Grant[] {
  return pages.flatMap((page) => page.inOrder()).sort((a, b) => a.token - b.token);
}
