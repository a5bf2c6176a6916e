// @module-tag long/clusters
/** Goal: the chart of the last release is upgraded under load. The result accepts all values, and suits tools that only render it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { UPGRADE, useCluster } from '../support/kubernetes/cluster.js';
import { NO_KUBERNETES, until } from '../support/kubernetes/control-plane.js';
import { SOURCES } from '../support/releases/chart-facts.js';
import { unpackTree } from '../support/releases/packed-tree.js';
import { LAST_RELEASE, RELEASES } from '../support/releases/recorded.js';

const RENDER = 'helm -n $ns template gearmesh k8s/chart -f values.yaml';

describe.skipIf(NO_KUBERNETES)('a cluster with the chart of the last release', () => {
  const cluster = useCluster();

  /** Runs the hook as Argo CD does, while only the first `pods` names resolve. Returns its result. */
  async function checkShrink(pods: number): Promise<string> {
    const file = join(cluster.folder, 'hosts');
    const hosts = readFileSync(file, 'utf8');
    writeFileSync(file, hosts.replace(new RegExp(`.* gearmesh-[${pods}-9].*\n`, 'g'), ''));
    await cluster.run(
      `${RENDER} --set replicas=1 -s templates/shrink-check.yaml | kubectl -n $ns create -f -`,
    );
    const read = `kubectl -n $ns get job gearmesh-shrink-check -o 'jsonpath={.status.conditions[*].type}'`;
    const result = await until(async () => /Complete|Failed/.exec(await cluster.run(read))?.[0]);
    await cluster.run('kubectl -n $ns delete job gearmesh-shrink-check');
    writeFileSync(file, hosts);
    return result;
  }

  it('passes the hook before its installation', async () => {
    cluster.writeValues();
    expect(await checkShrink(0)).toBe('Complete');
  });

  it('is upgraded with the defaults of that release', async () => {
    unpackTree(
      readFileSync(join(RELEASES, LAST_RELEASE, 'chart', SOURCES)),
      join(cluster.folder, 'released'),
    );
    await cluster.run(
      `helm -n $ns install gearmesh released -f values.yaml --set image.tag=${LAST_RELEASE} --wait`,
    );
    cluster.startLoad();
    await cluster.run('helm -n $ns upgrade gearmesh k8s/chart --reuse-values --set image.tag=v1 --wait');
    expect(cluster.tags()).toBe('v1 v1 v1');
    await cluster.expectIntact();
  });

  it('accepts labels, volumes and the Gearman port', async () => {
    cluster.writeValues({
      commonLabels: { team: 'shop' },
      commonAnnotations: { owner: 'shop' },
      gearman: { enabled: true, plainText: true },
      extraEnv: [{ name: 'TMPDIR', value: '/data' }],
      extraVolumes: [{ name: 'scratch', emptyDir: {} }],
      extraVolumeMounts: [{ name: 'scratch', mountPath: '/scratch' }],
      // The 30th of February never comes.
      backup: { to: 's3://unused', schedule: '0 0 30 2 *', verifySchedule: '0 0 30 2 *' },
    });
    await cluster.run(`${UPGRADE} -f values.yaml`);
    await cluster.follow('gearman:clients');
    const port = `/dev/tcp/${cluster.node(0)!.address}/4730`;
    expect(await cluster.run(`exec 3<>${port}; echo status >&3; head -n 1 <&3`)).toMatch(/^mail\t/);
    await cluster.expectIntact();
    await cluster.load.stop();
  });

  it('has each rendered field unchanged in the API server', async () => {
    const rendered = parseAllDocuments(await cluster.run(RENDER)).flatMap((one) => one.toJS() ?? []);
    const { items } = JSON.parse(await cluster.run(`${RENDER} | kubectl -n $ns get -f - -o json`));
    expect(items).toMatchObject(rendered);
    await cluster.run(`${RENDER} | kubectl -n $ns diff --server-side --force-conflicts -f -`);
  });

  it('runs a command that needs temporary files in the pod of a node', async () => {
    await cluster.run('admin backup create --to /scratch/store && admin backup verify /scratch/store');
  });

  it('runs the Deployment of k8s/workers', async () => {
    await cluster.follow('token create shop');
    await cluster.follow('checksum-keda');
    await cluster.run('kubectl -n $app apply -f k8s/workers/deployment.yaml');
    expect(await (await cluster.client().run('checksum', 'a').result).text()).toMatch(/^ca978112/);
  });

  it('fails the hook for one node, until the others were removed', async () => {
    expect(await checkShrink(3)).toBe('Failed');
    await cluster.run('admin cluster remove gearmesh-1 gearmesh-2');
    await until(() => cluster.tags() === 'v1 - -');
    expect(await checkShrink(3)).toBe('Complete');
  });
});
