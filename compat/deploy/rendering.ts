/** What can be seen in the rendered chart without running it. */
import assert from 'node:assert/strict';

import { type Helm, ofKind, only, selects } from './manifests.ts';

const EVERYTHING = {
  tls: { enabled: true, issuerRef: { name: 'authority' } },
  metrics: { serviceMonitor: { enabled: true } },
  backup: { enabled: true, target: 's3://bucket/prefix', s3Secret: 's3', incremental: true },
  restore: { target: 's3://bucket/prefix', s3Secret: 's3', args: ['--advance', '1000'] },
  podLabels: { 'app.kubernetes.io/component': 'other', team: 'a' },
};

const REFUSED: readonly (readonly [values: object, reason: RegExp])[] = [
  [{ replicas: 2 }, /replicas/],
  [{ replica: 5 }, /replica/],
  [{ tls: { enabled: true } }, /tls\.enabled needs/],
  [{ settings: { join: 'a:1' } }, /the chart sets this itself/],
  [{ settings: { 'a: b': 'c' } }, /a: b/],
  [{ backup: { enabled: true, target: '--help' } }, /target/],
  [{ backup: { enabled: true, target: 's3://bucket' } }, /backup\.s3Secret/],
];

export async function checkRendering(helm: Helm): Promise<void> {
  await helm.lint({});
  await helm.lint(EVERYTHING);
  for (const [values, reason] of REFUSED) await assert.rejects(helm.render('db', values), { stderr: reason });

  const manifests = await helm.render('db', EVERYTHING);
  const { template, serviceName } = only(manifests, 'StatefulSet').spec;
  const services = ofKind(manifests, 'Service');
  const jobs = [...ofKind(manifests, 'Job'), only(manifests, 'CronJob').spec.jobTemplate];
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
