// @module-tag long/clusters
/** Goal: a cluster with the manifests and the program of the last release is updated with Kustomize, and then adopted by Helm. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { FAST, REPOSITORY, UPGRADE, useCluster } from '../support/kubernetes/cluster.js';
import { NO_KUBERNETES, until } from '../support/kubernetes/control-plane.js';
import { LAST_RELEASE, RELEASES } from '../support/releases/recorded.js';

const ALL_RELEASED = Array(3).fill(LAST_RELEASE).join(' ');

describe.skipIf(NO_KUBERNETES)('a cluster of the last release', () => {
  const cluster = useCluster();

  function writeOverlay(base: string, newTag: string): void {
    const container = '/spec/template/spec/containers/0';
    const patch = [
      { op: 'replace', path: '/spec/minReadySeconds', value: FAST.minReadySeconds },
      {
        op: 'replace',
        path: `${container}/lifecycle/preStop/exec/command/1`,
        value: `${FAST.preStopSeconds}`,
      },
      ...FAST.extraArgs.map((value) => ({ op: 'add', path: `${container}/args/-`, value })),
    ];
    cluster.write('k8s/overlays/YOURS/kustomization.yaml', {
      namespace: 'gearmesh',
      resources: [`../../${base}`],
      images: [{ name: 'gearmesh', newName: REPOSITORY, newTag }],
      patches: [{ target: { kind: 'StatefulSet' }, patch: JSON.stringify(patch) }],
    });
  }

  it('runs with the released manifests', async () => {
    cpSync(join(RELEASES, LAST_RELEASE, 'k8s'), join(cluster.folder, 'k8s/released'), { recursive: true });
    writeOverlay('released', LAST_RELEASE);
    await cluster.follow('rollout status statefulset/gearmesh --timeout');
    expect(cluster.tags()).toBe(ALL_RELEASED);
    cluster.startLoad();
  });

  it('is updated by kubectl apply, which pauses while an old node is needed', async () => {
    writeOverlay('base', 'v1');
    const fewest = await cluster.fewestRunning(async () => {
      cluster.kubelet.beforeReady('gearmesh-2', () => cluster.takeDown(0));
      await cluster.run('kubectl apply -k k8s/overlays/YOURS');
      await until(() => cluster.node(1)!.log.includes('waiting for gearmesh-0'));
      await cluster.expectIntact();
      expect(cluster.tags()).toBe('- - v1');

      cluster.kubelet.down.clear();
      await cluster.follow('rollout status statefulset/gearmesh --timeout');
    });
    expect(fewest).toBe(2);
    expect(cluster.node(0)!.pod.spec.containers[0]!.image).toBe(`${REPOSITORY}:v1`);
    await until(() => cluster.tags() === 'v1 v1 v1');
    await cluster.expectIntact();
  });

  it('is adopted by Helm without a restart', async () => {
    const pods = cluster.kubelet.nodes;
    cluster.writeValues();
    await cluster.follow('--take-ownership');
    expect(pods.filter((pod) => pod.isTerminating)).toEqual([]);
    await cluster.expectIntact();
  });

  it('returns to the release with the present manifests', async () => {
    expect(await cluster.fewestRunning(() => cluster.run(`${UPGRADE} --set image.tag=${LAST_RELEASE}`))).toBe(
      2,
    );
    expect(cluster.tags()).toBe(ALL_RELEASED);
    await cluster.expectIntact();
  });
});
