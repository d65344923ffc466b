/** What hashes, sets and sorted sets do alike with the elements that the remaining arguments name. */
import type { Reply } from '../../resp/reply.ts';
import type { Args } from '../framework/args.ts';
import type { View } from '../framework/view.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import { takeArguments } from '../framework/steps.ts';
import { readElement, type Elements } from './elements.ts';

/** Removes the elements and replies how many existed. */
export function dropNamed(view: View, args: Args, elements: Elements, event: KeyEventName): Reply {
  let count = 0;
  const take = (): void => {
    if (elements.drop(readElement(args))) count++;
  };
  return takeArguments(view, args, take, () => {
    if (count > 0) elements.notify(event);
    return count;
  });
}

/** Replies with what `answer` returns for each name. */
export function answerNamed(view: View, args: Args, answer: (name: string) => Reply): Reply {
  const replies: Reply[] = [];
  const take = (): void => {
    replies.push(answer(readElement(args)));
  };
  return takeArguments(view, args, take, () => replies);
}
