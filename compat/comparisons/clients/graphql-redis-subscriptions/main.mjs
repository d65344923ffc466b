/** graphql-redis-subscriptions: a GraphQL subscription at one node hears what is published at another. */
import { GraphQLObjectType, GraphQLSchema, GraphQLString, parse, subscribe } from 'graphql';
import { RedisPubSub } from 'graphql-redis-subscriptions';
import { Redis } from 'ioredis';

import { assert, noErrors, run, throughLeaderDeath } from '../programs/setup.mjs';

function open(port) {
  const client = () => noErrors(new Redis({ host: '127.0.0.1', port }), `node ${port}`);
  return new RedisPubSub({ publisher: client(), subscriber: client() });
}

/** The texts that subscriptions to the topics, and to a pattern of them, deliver. */
async function listen(pubsub, topic, options) {
  const said = { type: GraphQLString, subscribe: () => pubsub.asyncIterator(topic, options) };
  const schema = new GraphQLSchema({
    query: new GraphQLObjectType({ name: 'Query', fields: { none: { type: GraphQLString } } }),
    subscription: new GraphQLObjectType({ name: 'Subscription', fields: { said } }),
  });
  const results = await subscribe({ schema, document: parse('subscription { said }') });
  const next = async () => (await results.next()).value.data.said;
  const first = next();
  await pubsub.subscribe(`ready:${topic}`, () => undefined); // behind the subscription above
  return { first, next, close: () => results.return() };
}

await run({
  async basic(ports) {
    const [near, far] = [open(ports[0]), open(ports.at(-1))];
    const news = await listen(near, 'news');
    const all = await listen(near, 'n*', { pattern: true });
    for (const text of ['one', 'two']) await far.publish('news', { said: text });
    assert.deepEqual([await news.first, await news.next()], ['one', 'two']);
    assert.deepEqual([await all.first, await all.next()], ['one', 'two']);
    await Promise.all([news.close(), all.close()]);
    await Promise.all([near.close(), far.close()]);
    return `subscriptions to topics and patterns over ${ports.length} nodes`;
  },
  async failover(ports) {
    const [near, far] = [open(ports[0]), open(ports.at(-1))];
    const listening = await listen(near, 'failover');
    let next = listening.first;
    let count = 0;
    const summary = await throughLeaderDeath([0], async () => {
      count += 1;
      await far.publish('failover', { said: `message ${count}` });
      assert.equal(await next, `message ${count}`);
      next = listening.next();
    });
    await Promise.all([near.close(), far.close()]);
    return summary;
  },
});
