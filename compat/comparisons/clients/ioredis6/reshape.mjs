// A cluster client that reads the map every second, and so follows the leaders.
import { Cluster } from 'ioredis';
import { address, forEver, setAndGet } from '../programs/rounds.mjs';

const client = new Cluster([address], { slotsRefreshInterval: 1000 });
client.on('error', () => undefined); // it connects again; a request that fails rejects
await forEver((round) => setAndGet(client, 'ioredis', round));
