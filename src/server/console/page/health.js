/** Shows the Health (view.ts) of the cluster, or that the console's own node has stopped answering. */
import { byId, element, updateChildren } from './dom.js';

const MARKS = { ok: '✓', skipped: '?', warning: '!', fault: '✕' };

/** The last answer, and when it came. */
let last = null;

export function showHealth(health) {
  last = { health, at: new Date() };
  const { node, level, headline, findings } = health;
  const ofLevel = (wanted) => findings.filter((finding) => finding.level === wanted);
  const passed = grouped(findings, ({ check }) => check)
    .filter((same) => same.every((finding) => finding.level === 'ok'))
    .map(([first]) => first);
  byId('node').textContent = node;
  show({ level, headline, isAnswered: true }, [
    listOf([...ofLevel('fault'), ...ofLevel('warning')]),
    element(
      'div',
      [
        ...(passed.length === 0
          ? []
          : [element('p', [`Checks passed: ${passed.map(({ check }) => check).join(', ')}.`])]),
        ...grouped(ofLevel('skipped'), ({ text }) => text).map((same) =>
          element('p', [
            `Not fully checked (${same.map(({ check }) => check).join(', ')}): ${same[0].text}. ${same[0].advice}`,
          ]),
        ),
      ],
      { class: 'checks' },
    ),
  ]);
}

/** `reason` is the text of an error; it is empty if there was no answer at all. */
export function showUnanswered(reason) {
  const name = last?.health.node || 'The node';
  const since = last === null ? '' : ` Its last answer came at ${last.at.toLocaleTimeString()}.`;
  const problem = {
    level: 'fault',
    text: reason || `The state of the cluster is unknown. Anything below is out of date.${since}`,
    advice:
      'Check the process, its log and the network. The other nodes may still be serving: run kahuna-cli doctor on ' +
      'one of them. This page keeps trying.',
  };
  const links = (last?.health.others ?? []).map(({ name, url }) => element('a', [name], { href: url }));
  show({ level: 'fault', headline: `${name} does not answer`, isAnswered: false }, [
    listOf([problem]),
    element('p', links.length === 0 ? [] : ['Consoles of the other nodes:', ...links], { class: 'others' }),
  ]);
}

function show({ level, headline, isAnswered }, details) {
  const section = byId('health');
  section.hidden = false;
  section.dataset.level = level;
  section.dataset.answered = isAnswered;
  document.title = level === 'ok' ? 'Kahuna' : `${headline} · Kahuna`;
  const heading = element(
    'div',
    [
      element('span', [MARKS[level]], { class: 'mark', 'aria-hidden': 'true' }),
      element('h2', [headline], { 'aria-live': 'polite' }),
      element('a', ['Details'], { href: '#overview' }),
    ],
    { class: 'verdict' },
  );
  updateChildren(section, [heading, ...details]);
}

/** Findings with the same advice share an item. */
function listOf(findings) {
  const items = grouped(findings, ({ level, advice }) => level + advice).map((same) =>
    element(
      'li',
      [
        ...same.map(({ text }) => element('p', [text], { class: 'finding' })),
        element('p', [same[0].advice], { class: 'advice' }),
      ],
      { 'data-level': same[0].level },
    ),
  );
  return element('ul', items, { class: 'findings' });
}

function grouped(items, keyOf) {
  return [...new Set(items.map(keyOf))].map((key) => items.filter((item) => keyOf(item) === key));
}
