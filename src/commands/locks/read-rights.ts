/** Adds options to the requests that would otherwise show a user keys or values that it may not read. */
import type { LimitedTo } from '../framework/script-caller.ts';
import { hasWord, hasWordFrom } from './arguments.ts';

/** For INFO and OBSERVE, because the owner of a key is its value. Their options begin at `optionsAt`. */
export function withValuesHidden(optionsAt: number): LimitedTo {
  return (rights, argv) => {
    if (hasWordFrom(argv, optionsAt, 'NOVALUES') || hasWordFrom(argv, optionsAt, 'EPHEMERAL')) return null;
    const mayRead = ['GET', 'GETRANGE'].some((read) => rights.allows([Buffer.from(read), ...argv.slice(2, 3)]));
    return mayRead ? null : [...argv, Buffer.from('NOVALUES')];
  };
}

/** For LIST. A further WITHIN of the user can only narrow the result. */
export const withinReadableKeys: LimitedTo = ({ readPatterns }, argv, features) => {
  if (readPatterns.includes('*') || !features.hasFeature('lockScopes')) return null;
  const patterns = Buffer.from(readPatterns.join(' '), 'latin1');
  const isLimited = hasWord(argv, 3, 'WITHIN') && argv[4]?.equals(patterns) === true;
  return isLimited ? null : argv.toSpliced(3, 0, Buffer.from('WITHIN'), patterns);
};
