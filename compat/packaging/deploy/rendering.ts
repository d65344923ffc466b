/** What can be seen in the rendered chart without running it. */
import assert from 'node:assert/strict';

import { type Helm, type Manifest, ofKind, only, selects } from './manifests.ts';

const EVERYTHING = {
  tls: { enabled: true, issuerRef: { name: 'authority' } },
  metrics: { serviceMonitor: { enabled: true } },
  backup: { enabled: true, target: 's3://bucket/prefix', s3Secret: 's3', incremental: true },
  restore: { run: true, target: 's3://bucket/prefix', s3Secret: 's3', args: ['--advance', '1000'] },
  podLabels: { 'app.kubernetes.io/component': 'other', team: 'a' },
};

const REFUSED: readonly (readonly [values: object, reason: RegExp])[] = [
  [{ replicas: 2 }, /replicas/],
  [{ replica: 5 }, /replica/],
  [{ tls: { enabled: true } }, /tls\.enabled needs/],
  [{ settings: { join: 'a:1' } }, /the chart sets this itself/],
  [{ settings: { 'a: b': 'c' } }, /a: b/],
  [{ restore: { run: true } }, /restore\.run needs/],
  [{ backup: { enabled: true, target: '--help' } }, /target/],
  [{ backup: { enabled: true, target: 's3://bucket' } }, /backup\.s3Secret/],
];

function hooksOf(manifests: readonly Manifest[]): string[] {
  return manifests.flatMap(({ kind, metadata }) => {
    const events = metadata.annotations?.['helm.sh/hook'];
    return events === undefined ? [] : `${kind} ${events}`;
  });
}

export async function checkRendering(helm: Helm): Promise<void> {
  await helm.lint({});
  await helm.lint(EVERYTHING);
  for (const [values, reason] of REFUSED) await assert.rejects(helm.render('db', values), { stderr: reason });

  const manifests = await helm.render('db', EVERYTHING);
  // Tools that use `helm template` run the hooks of an installation and of an upgrade each time, and may delete them.
  assert.deepEqual(hooksOf(manifests), ['Job pre-install', 'Job pre-rollback']);
  const restored = { restore: { target: 's3://bucket/prefix', s3Secret: 's3' } };
  assert.deepEqual(hooksOf(await helm.render('db', restored)), ['Job pre-rollback']);

  const { template, serviceName } = only(manifests, 'StatefulSet').spec;
  const services = ofKind(manifests, 'Service');
  const jobs = [
    ...ofKind(manifests, 'Job'),
    only(manifests, 'Deployment'),
    only(manifests, 'CronJob').spec.jobTemplate,
  ];
  const budget = only(manifests, 'PodDisruptionBudget').spec.selector.matchLabels;
  for (const selector of [budget, ...services.map(({ spec }) => spec.selector)]) {
    assert.ok(selects(selector, template.metadata.labels), 'a selector misses the nodes');
    assert.ok(!jobs.some(({ spec }) => selects(selector, spec.template.metadata.labels)), 'a selector takes a job');
  }
  const { matchLabels } = only(manifests, 'ServiceMonitor').spec.selector;
  assert.deepEqual(
    services
      .filter(({ metadata }) => selects(matchLabels, metadata.labels))
      .map(({ metadata, spec }) => [metadata.name, spec.clusterIP, spec.publishNotReadyAddresses]),
    [[serviceName, 'None', true]],
  );
}
