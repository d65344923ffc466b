/**
 * Checks one script in the catalogue: it is known once its loading is acknowledged, and unknown once its removal is
 * acknowledged. During either change nodes may differ, so this is weaker than linearizability.
 */
import { latestMs, type OutcomeKind, type Span, when } from './history.ts';

export interface ScriptChange extends Span {
  readonly kind: 'load' | 'flush';
  readonly outcome: OutcomeKind;
  /** During the change, a node had no connection to another one, so the change did not wait for that node. */
  readonly wasApart: boolean;
}

/** An answer that shows whether the script was known. */
export interface ScriptLook extends Span {
  readonly isKnown: boolean;
  /** The catalogue was asked; otherwise a node that should run the script. */
  readonly isOfCatalogue: boolean;
}

const TOLD_MAX = 5;
/**
 * A change waits at most this long, ms, for nodes that lag. If it took nearly as long, some node lagged. It does not
 * wait for nodes that are known to be away.
 */
const GRACE_MS = 900;

/** `mayMiss`: nodes were cut off or stopped for a while, and one that has missed a change may run scripts. */
export function checkCatalog(
  name: string,
  {
    changes,
    looks,
    mayMiss,
  }: { readonly changes: readonly ScriptChange[]; readonly looks: readonly ScriptLook[]; readonly mayMiss: boolean },
): readonly string[] {
  const broken: string[] = [];
  const possible = changes.filter(({ outcome }) => outcome !== 'failed');
  const wasLeftOut = (look: ScriptLook, change: ScriptChange): boolean =>
    mayMiss && !look.isOfCatalogue && (change.wasApart || change.endMs - change.startMs >= GRACE_MS);
  /**
   * The change of this kind that began last, among those that ended well before the look: changes that ended before it
   * began do not matter any more.
   */
  const lastBefore = (look: ScriptLook, kind: ScriptChange['kind']): ScriptChange | undefined =>
    possible
      .filter((change) => change.kind === kind && change.outcome === 'ok' && change.endMs < look.startMs)
      .filter((change) => kind === 'load' || !wasLeftOut(look, change))
      .reduce<ScriptChange | undefined>(
        (last, change) => (last === undefined || change.startMs > last.startMs ? change : last),
        undefined,
      );
  const canUndo = (look: ScriptLook, kind: ScriptChange['kind'], since: number): boolean =>
    possible.some((change) => change.kind === kind && change.startMs < look.endMs && latestMs(change) > since);
  for (const look of looks) {
    if (look.isKnown) {
      const flush = lastBefore(look, 'flush');
      if (!canUndo(look, 'load', flush?.startMs ?? Number.NEGATIVE_INFINITY)) {
        broken.push(
          `script ${name}: known (${when(look)}), ${flush === undefined ? 'but never loaded' : `after it was forgotten (${when(flush)})`}`,
        );
      }
      continue;
    }
    if (mayMiss && !look.isOfCatalogue) continue;
    const load = lastBefore(look, 'load');
    if (load !== undefined && !canUndo(look, 'flush', load.startMs)) {
      broken.push(`script ${name}: not known (${when(look)}), after it was loaded (${when(load)})`);
    }
  }
  return broken.slice(0, TOLD_MAX);
}
