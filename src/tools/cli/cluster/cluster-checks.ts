/** Checks of the status of a cluster. They work with the status of every release. */

import type { ClusterInfo } from '../../../sdk/client/index.js';
import { type Finding, findingsOf } from '../../../server/health/doctor/finding.js';
import { canLose } from '../../../server/health/restart-check.js';
import { problemsOf, RECOVERY, replaceAction } from '../../../server/health/rules.js';
import { counted, roughly } from '../../../shared/base/text/phrases.js';

/** As in the alert GearmeshBackupOld. */
const BACKUP_AGE_MS_MAX = 26 * 3_600_000;

/** Returns the most reliable view: that of a leader, or of a node that knows one, in the newest term. */
export function bestView(views: readonly ClusterInfo[]): ClusterInfo | undefined {
  const rank = ({ leader, answeredBy }: ClusterInfo): number => (leader === answeredBy ? 2 : leader ? 1 : 0);
  const reach = ({ nodes }: ClusterInfo): number => nodes.filter((node) => node.reachable).length;
  return views.toSorted((a, b) => rank(b) - rank(a) || reach(b) - reach(a) || b.term - a.term)[0];
}

/** If nodes belong to different clusters, no other finding may be shown: its action could empty a node of the cluster to keep. */
export function checkOneCluster(views: readonly ClusterInfo[]): Finding[] {
  const best = bestView(views);
  return views
    .filter(({ id }) => id !== best?.id)
    .map(({ id, answeredBy }) =>
      findingsOf('leader', answeredBy).error(
        `belongs to the cluster ${id}, but ${best?.answeredBy} to ${best?.id}`,
        'check --endpoint. After a restore, stop the nodes of the old cluster and move their data away. ' +
          `Otherwise save the jobs of one side and replace its nodes: ${RECOVERY}`,
      ),
    );
}

/** `views`: the cluster as each node that has answered knows it. At least one node must have answered. */
export function checkCluster(views: readonly ClusterInfo[], nowWall: number): Finding[] {
  const cluster = bestView(views);
  if (cluster === undefined) {
    return [
      findingsOf('leader').error(
        'no node that has answered has the data of a cluster',
        `if the cluster is new, start all nodes of --peers; otherwise start a member and name it in --endpoint, or follow ${RECOVERY}`,
      ),
    ];
  }
  // A difference of hashes may be known to only some of the nodes.
  const hashDisagreement = views.find((view) => view.hashDisagreement !== '')?.hashDisagreement ?? '';
  // A node with a bad link may be unable to report its sickness to the leader.
  const nodes = cluster.nodes.map((node) => {
    const own = views
      .find(({ answeredBy }) => answeredBy === node.name)
      ?.nodes.find(({ name }) => name === node.name);
    return own?.sickness ? own : node;
  });
  const problems = [
    ...problemsOf({ ...cluster, nodes, hashDisagreement })
      .filter(({ node }) => !cluster.joining.some(({ name }) => name === node))
      .map(({ check, node, severity, text, action }) => findingsOf(check, node)[severity](text, action)),
    ...checkCutOff(cluster, views),
    ...checkJoining(cluster),
  ];
  const fine = [
    findingsOf('leader').ok(`${cluster.leader}, term ${cluster.term}`),
    findingsOf('members').ok(`${cluster.leader === '' ? 'running' : 'serving'}: ${namesOf(cluster.nodes)}`),
    findingsOf('replicas').ok('no difference between state hashes'),
  ];
  return [
    ...problems,
    ...fine.filter(({ check }) => !problems.some((problem) => problem.check === check)),
    ...checkVoters(cluster),
    ...checkVersions(cluster),
    ...checkLevel(cluster),
    checkBackup(cluster, nowWall),
  ];
}

function checkCutOff({ leader }: ClusterInfo, views: readonly ClusterInfo[]): Finding[] {
  return views.flatMap((view) => {
    if (view.leader !== '' || leader === '') return [];
    const { error } = findingsOf('leader', view.answeredBy);
    return error(`knows no leader, although ${leader} leads`, 'see the findings on peers and data');
  });
}

function checkJoining(cluster: ClusterInfo): Finding[] {
  return cluster.joining.map(({ name, peerAddress }) => {
    const { warning, error } = findingsOf('members', name);
    return cluster.nodes.some((member) => member.name === name)
      ? error(`is not connected, and asks to join from ${peerAddress}`, replaceAction(name, cluster))
      : warning(`asks to join from ${peerAddress}`, `run "gearmesh cluster add ${name}", or stop the node`);
  });
}

function checkVoters(cluster: ClusterInfo): Finding[] {
  if (cluster.leader === '') return [];
  const { ok, warning } = findingsOf('voters');
  const voters = cluster.nodes.filter((node) => node.role !== 'learner').length;
  const losses = canLose(cluster.nodes);
  const text = `${counted(voters, 'voter')}; the cluster tolerates ${losses === 0 ? 'no loss' : `the loss of ${losses}`}`;
  if (voters < 3) return [warning(text, 'for production, grow to three nodes with "gearmesh cluster add"')];
  if (losses === 0) return [warning(text, 'stop no node until the other members serve again')];
  if (voters % 2 === 1) return [ok(text)];
  return [warning(`${text}; an even number adds no tolerance`, 'add or remove one node')];
}

function checkVersions({ nodes }: ClusterInfo): Finding[] {
  const { ok, warning } = findingsOf('versions');
  const versions = [...new Set(nodes.map((node) => node.version))].filter((version) => version !== '');
  if (versions.length < 2) return versions.map((version) => ok(version));
  const parts = versions.map(
    (version) => `${version} on ${namesOf(nodes.filter((n) => n.version === version))}`,
  );
  return [warning(parts.join('; '), 'complete the upgrade: docs/operating/upgrades.md')];
}

function checkLevel(cluster: ClusterInfo): Finding[] {
  const { ok, warning } = findingsOf('feature-level');
  const {
    featureLevel: level,
    nextFeatureLevel: next,
    featureLevelWaitsFor,
    featureLevelRaiseInMs,
  } = cluster;
  if (next === level) return [ok(String(level))];
  if (featureLevelWaitsFor.length > 0) {
    return [
      warning(
        `${level}; level ${next} waits for ${featureLevelWaitsFor.join(', ')}`,
        'start or upgrade these nodes; remove feature-level-max once you need no rollback',
      ),
    ];
  }
  const when = featureLevelRaiseInMs === undefined ? 'is due' : `in ${roughly(featureLevelRaiseInMs)}`;
  return [ok(`${level}; level ${next} ${when}, no rollback after it`)];
}

function checkBackup({ lastBackupAt }: ClusterInfo, nowWall: number): Finding {
  const { ok, warning } = findingsOf('backup');
  if (lastBackupAt === undefined)
    return warning(
      'no backup is recorded',
      'run "gearmesh backup create" regularly, or "gearmesh backup follow"',
    );
  const ageMs = nowWall - lastBackupAt.getTime();
  const text = `the newest backup is ${roughly(ageMs)} old`;
  if (ageMs <= BACKUP_AGE_MS_MAX) return ok(text);
  return warning(text, 'check the job that makes the backups, and run "gearmesh backup create"');
}

function namesOf(members: ClusterInfo['nodes']): string {
  return members.map(({ name }) => name).join(', ');
}
