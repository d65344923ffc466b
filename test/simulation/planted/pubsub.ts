/** Bugs on the way of published messages. */
import { MessageBus } from '../../../src/cluster/pubsub/message-bus.ts';
import { EventDemand } from '../../../src/partition/evaluate/event-demand.ts';
import { InteractiveTransaction } from '../../../src/txn/interactive/interactive.ts';
import { decodeAs } from '../../cluster/all-messages.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const talking = {
  workloads: ['pubsub'] as const,
  partitions: 4,
  clientCount: 4,
  thinkMs: 20,
  faults: ['transfer'] as const,
};

export const PUBSUB_BUGS: readonly PlantedBug[] = [
  {
    name: 'the clients of one node do not hear what happens to keys',
    plant: () =>
      method(EventDemand.prototype, 'bitsOf', (bitsOf) => {
        return function (this: EventDemand, node) {
          return node === 2 ? 0 : bitsOf.call(this, node);
        };
      }),
    options: aimed(talking),
    caughtBy: 'pubsub',
  },
  {
    name: 'other nodes do not hear what scripts publish',
    plant: () =>
      method(MessageBus.prototype, 'received', (received) => {
        return function (this: MessageBus, from, payload, isOwned) {
          if (decodeAs<{ id: number }>('publication', payload).id !== 0) received.call(this, from, payload, isOwned);
        };
      }),
    options: aimed(talking),
    caughtBy: 'pubsub',
  },
  {
    name: 'a message waits at its node until the next one has passed it',
    plant: () => {
      const held = new WeakMap<MessageBus, { readonly from: number; readonly payload: Buffer }>();
      return method(MessageBus.prototype, 'received', (received) => {
        return function (this: MessageBus, from, payload, isOwned) {
          const earlier = held.get(this);
          if (earlier === undefined) {
            held.set(this, { from, payload: Buffer.from(payload) });
            return;
          }
          held.delete(this);
          received.call(this, from, payload, isOwned);
          received.call(this, earlier.from, earlier.payload, true);
        };
      });
    },
    options: aimed(talking),
    caughtBy: 'pubsub',
  },
  {
    name: 'a transaction that is rolled back is committed',
    plant: () =>
      method(InteractiveTransaction.prototype, 'rollback', () => {
        return function (this: InteractiveTransaction) {
          void this.commit();
        };
      }),
    options: aimed(talking),
    caughtBy: 'pubsub',
  },
];
