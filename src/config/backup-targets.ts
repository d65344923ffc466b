/** The value of the setting `backup-place`: the directories and buckets that clients may name in KAHUNA.BACKUP. */
import { InvalidValue, text, type ValueKind } from './kinds.ts';

const NAME = /^\w[\w.-]{0,63}$/;
/** Without a user or a query, so that CONFIG GET has no secret to show. */
const BUCKET = /^s3:\/\/\w[\w.-]*(\/[^?@]*)?$/;
const line = text({ max: 65_536 });

export const backupTargets: ValueKind<ReadonlyMap<string, string>> = {
  isList: true,
  addsUp: true,
  description: 'pairs of: name, directory or s3://BUCKET/PREFIX',
  read: (value) => {
    const words = line.read(value, '').match(/[^ ]+/g) ?? [];
    if (words.length % 2 !== 0) throw new InvalidValue(`argument must be ${backupTargets.description}`);
    const targets = new Map<string, string>();
    for (let i = 0; i < words.length; i += 2) {
      const [name = '', location = ''] = words.slice(i, i + 2);
      if (!NAME.test(name)) throw new InvalidValue('a name must be 1 to 64 letters, digits, _ . or -');
      if (targets.has(name)) throw new InvalidValue(`${name} is named twice`);
      if (location.includes('://') && !BUCKET.test(location))
        throw new InvalidValue(`${name} must be a directory, or s3://BUCKET/PREFIX`);
      targets.set(name, location);
    }
    return targets;
  },
  write: (targets) => [...targets].flat().join(' '),
};
