import type { CollectionType } from '../../values/collections/types.ts';
import { hashForm } from '../hashes/redis-form.ts';
import { listForm } from '../lists/redis-form.ts';
import { setForm } from '../sets/redis-form.ts';
import { sortedSetForm } from '../sorted-sets/redis-form.ts';
import { streamForm } from '../streams/redis-form.ts';
import type { RedisForm } from './redis-form.ts';

export const REDIS_FORMS: { readonly [Type in CollectionType]: RedisForm<Type> } = {
  list: listForm,
  set: setForm,
  zset: sortedSetForm,
  hash: hashForm,
  stream: streamForm,
};
