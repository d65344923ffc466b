/** Shows the PartitionMap (view.ts): a card for each node, with a tile for each replica. */
import { byId, element, updateChildren } from './dom.js';

const ROLES = {
  leader: 'Leader',
  follower: 'Follower',
  leaderless: 'No leader',
  arriving: 'Moving in',
  leaving: 'Moving out',
  unreachable: 'Unreachable',
};

// Pointing at a replica marks the other replicas of its partition.
byId('map').addEventListener('pointerover', ({ target }) => {
  for (const tile of byId('map').querySelectorAll('[data-partition]'))
    tile.classList.toggle('related', tile.dataset.partition === target.dataset.partition);
});

export function showMap(map) {
  byId('map').hidden = map === undefined;
  if (map === undefined) return;
  const used = new Set(map.nodes.flatMap(({ replicas }) => replicas.map(lookOf)));
  const legend = Object.entries(ROLES)
    .filter(([role]) => used.has(role))
    .map(([role, name]) => element('p', [element('span', [], { class: `swatch ${role}` }), name], { class: 'key' }));
  updateChildren(byId('map'), [
    element('div', [element('h2', ['Partitions on nodes']), ...legend], { class: 'heading' }),
    element('div', map.nodes.map(cardOf), { class: 'cards' }),
    element(
      'ul',
      map.changes.map((change) => element('li', [change])),
      { class: 'changes' },
    ),
  ]);
}

function lookOf({ role, hasLeader }) {
  return role === 'follower' && !hasLeader ? 'leaderless' : role;
}

function cardOf({ name, health, detail, replicas }) {
  const tiles = replicas.map((replica) =>
    element('li', [String(replica.partition)], {
      class: lookOf(replica),
      title: `Partition ${replica.partition}: ${ROLES[lookOf(replica)].toLowerCase()}`,
      'data-partition': replica.partition,
    }),
  );
  return element(
    'article',
    [
      element('h3', [name, element('span', [health.text], { class: health.tone })]),
      tiles.length === 0 ? element('p', ['No replicas'], { class: 'note empty' }) : element('ul', tiles),
      element('p', [detail], { class: 'note' }),
    ],
    { 'aria-label': name, 'data-tone': health.tone },
  );
}
