/** The chart's rollout asks the nodes whether a replica is behind. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { isReplicaBehind } from '../../deploy/helm/kahuna/rollout/replicas.mjs';

describe('the rollout of the chart', () => {
  for (const [status, waits] of [
    [503, true],
    [200, false],
    [404, false],
  ]) {
    it(`${waits ? 'waits' : 'goes on'} if a node answers ${status} about the replicas`, async () => {
      const server = createServer(({ url }, response) =>
        response.writeHead(url === '/readyz/replicas' ? status : 200, { connection: 'close' }).end(),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const ports = [{ name: 'admin', containerPort: server.address().port }];
      const containers = [{ name: 'kahuna', ports, readinessProbe: { httpGet: { scheme: 'HTTP' } } }];
      const pods = [{ status: {} }, { spec: { containers }, status: { podIP: '127.0.0.1' } }];
      assert.equal(await isReplicaBehind(pods).finally(() => server.close()), waits);
    });
  }
});
