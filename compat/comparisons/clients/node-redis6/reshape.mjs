// A cluster client that reads the map again when it gets MOVED.
import { createCluster } from 'redis';
import { address, forEver, setAndGet } from '../programs/rounds.mjs';

const client = createCluster({ rootNodes: [{ socket: address }] });
client.on('error', () => undefined); // it connects again; a request that fails rejects
await client.connect();
await forEver((round) => setAndGet(client, 'node-redis', round));
