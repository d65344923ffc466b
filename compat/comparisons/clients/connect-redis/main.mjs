/** connect-redis: sessions of an Express application with one instance at each node. */
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';

import { assert, noErrors, run, throughLeaderDeath } from '../programs/setup.mjs';

const DAY_MS = 86_400_000;

const connect = (port) => noErrors(createClient({ socket: { host: '127.0.0.1', port } }), `node ${port}`).connect();

/** An application that counts the visits of each session. */
async function application(client) {
  const store = new RedisStore({ client, prefix: 'failover:' });
  const app = express();
  app.use(session({ store, secret: 'not secret', resave: false, saveUninitialized: false, cookie: { maxAge: DAY_MS } }));
  app.get('/visit', (request, response) => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.json({ visits: request.session.visits });
  });
  app.get('/leave', (request, response, next) => {
    request.session.destroy((error) => (error ? next(error) : response.json({})));
  });
  const server = await new Promise((resolve) => {
    const listening = app.listen(0, '127.0.0.1', () => resolve(listening));
  });
  return { client, store, server, url: `http://127.0.0.1:${server.address().port}` };
}

/** A browser: it keeps its cookie over all instances. */
class Visitor {
  #cookie = '';

  async open(url) {
    const response = await fetch(url, { headers: { cookie: this.#cookie } });
    assert.equal(response.status, 200, await response.clone().text());
    this.#cookie = response.headers.get('set-cookie')?.split(';', 1)[0] ?? this.#cookie;
    return response.json();
  }
}

async function close(applications) {
  for (const { client, server } of applications) {
    server.closeAllConnections();
    server.close();
    await client.close();
  }
}

await run({
  async basic(ports) {
    const applications = await Promise.all(ports.map(async (port) => application(await connect(port))));
    const [first, last] = [applications[0], applications.at(-1)];
    await first.client.flushAll();
    const visitors = Array.from({ length: 20 }, () => new Visitor());
    for (let visits = 1; visits <= 3; visits += 1) {
      const { url } = applications[visits % applications.length];
      const answers = await Promise.all(visitors.map((visitor) => visitor.open(`${url}/visit`)));
      assert.deepEqual(new Set(answers.map((answer) => answer.visits)), new Set([visits]));
    }
    assert.equal(await last.store.length(), 20);
    const [id] = await first.store.ids();
    assert.equal((await last.store.get(id)).visits, 3);
    const ttl = await last.client.ttl(`failover:${id}`);
    assert.ok(ttl > 86_000 && ttl <= 86_400, `TTL ${ttl}`);
    await visitors[0].open(`${first.url}/leave`);
    assert.equal((await last.store.all()).length, 19);
    assert.equal((await visitors[0].open(`${last.url}/visit`)).visits, 1);
    await last.store.clear();
    assert.equal(await first.store.length(), 0);
    await close(applications);
    return `visit, leave, list, clear over ${ports.length} nodes`;
  },
  async failover(ports) {
    const applications = await Promise.all(ports.map(async (port) => application(await connect(port))));
    const workers = Array.from({ length: 12 }, (_, index) => ({ index, visitor: new Visitor(), visits: 0 }));
    const summary = await throughLeaderDeath(workers, async (worker) => {
      const { url } = applications[(worker.index + worker.visits) % applications.length];
      worker.visits += 1;
      assert.equal((await worker.visitor.open(`${url}/visit`)).visits, worker.visits);
    });
    await close(applications);
    return summary;
  },
});
