// @module-tag long/clusters
/** Goal: the chart writes backups under load, and restores one after the loss of all volumes. The tests follow the manual. */
import { describe, expect, it } from 'vitest';
import { UPGRADE, useCluster } from '../support/kubernetes/cluster.js';
import { NO_KUBERNETES, until } from '../support/kubernetes/control-plane.js';

describe.skipIf(NO_KUBERNETES)('the backups of the chart', () => {
  const cluster = useCluster();
  let saved: string[];

  it('are written by the CronJob', async () => {
    const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } };
    cluster.write('claim.json', {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'backups' },
      spec,
    });
    await cluster.run(`
      kubectl -n $ns create -f claim.json &&
      node -p 'crypto.randomBytes(32).toString("hex")' > backup.key &&
      kubectl -n $ns create secret generic backup-key --from-file=key=backup.key`);
    // The 30th of February never comes, so only the manual starts a job.
    const backup = {
      to: '/backups/first',
      schedule: '0 0 30 2 *',
      verifySchedule: '0 0 30 2 *',
      keep: '30d',
      claimName: 'backups',
      keySecretName: 'backup-key',
    };
    cluster.writeValues({ backup });
    await cluster.follow('admin cluster status');
    cluster.startLoad();
    await cluster.load.more(5);
    await cluster.follow('create job');
    await cluster.expectIntact();
  });

  it('are continued by the Deployment, pruned and verified', async () => {
    await cluster.run(`${UPGRADE} --set backup.follow=true`);
    await cluster.run(`
      kubectl -n $ns create job prune --from=cronjob/gearmesh-backup-prune &&
      kubectl -n $ns wait --for=condition=Complete job/prune --timeout 5m &&
      kubectl -n $ns create job verify --from=cronjob/gearmesh-backup-verify &&
      kubectl -n $ns wait --for=condition=Complete job/verify --timeout 5m`);
    await cluster.expectIntact();
    saved = [...cluster.load.acknowledged];
    const savedAt = new Date().toISOString();
    const follower = [...cluster.kubelet.pods.keys()].find((name) => name.includes('follow'));
    const list =
      'node /opt/gearmesh/gearmesh.mjs backup list /backups/first --key-file /run/gearmesh/backup/key --json';
    await until(async () => {
      const { windows } = JSON.parse(await cluster.run(`kubectl -n $ns exec ${follower} -- ${list}`));
      return windows.at(-1).until > savedAt;
    });
    await cluster.load.stop();
  });

  it('are restored into gearmesh-0, which the others join', async () => {
    await cluster.run('kubectl -n $ns delete job --all');
    await cluster.follow('uninstall');
    await cluster.follow('restore.from=/backups/first');
    await until(async () => (await cluster.voters()) === '0 1 2');
    await cluster.expectJobs(saved);
  });

  it('are not restored again by an upgrade', async () => {
    const upgrade = 'helm -n $ns upgrade gearmesh k8s/chart --reset-then-reuse-values';
    expect((await cluster.attempt(upgrade)).stderr).toContain('restore.from: the cluster runs');
  });

  it('are not restored again if gearmesh-0 loses its disk while the others run', async () => {
    await cluster.run(
      'kubectl -n $ns delete pvc data-gearmesh-0 --wait=false && kubectl -n $ns delete pod gearmesh-0 --wait=false',
    );
    await until(() => cluster.node(0)?.log.includes('nothing is restored'));
    const replace = 'node /opt/gearmesh/gearmesh.mjs cluster replace gearmesh-0';
    await until(() => cluster.node(0)!.log.includes('formation.cluster_exists'));
    // The command fails until the leader has a connection to the empty node.
    await until(
      async () => (await cluster.attempt(`kubectl -n $ns exec gearmesh-1 -- ${replace}`)).code === 0,
    );
    await until(() => cluster.tags() === 'v1 v1 v1');
    await cluster.follow('resume --restored');
    expect(await cluster.voters()).toBe('0 1 2');
    await cluster.expectJobs(saved);
  });
});
