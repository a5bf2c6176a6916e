/** Checks of the status of a cluster. They work with the status of every release. */

import { counted, roughly } from '../base/phrases.js';
import type { ClusterInfo } from '../client/index.js';
import { canLose } from '../live/restart-check.js';
import { BACKUP_LEVEL } from '../state/levels.js';
import { type Finding, findingsOf, orElse } from './finding.js';

type Member = ClusterInfo['nodes'][number];

/** As in the alert GearmeshBackupOld. */
const BACKUP_AGE_MS_MAX = 26 * 3_600_000;
const RECOVERY = 'docs/operating/recovery.md';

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
  return [
    ...checkLeader(cluster, views),
    ...checkMembers(cluster),
    ...checkVoters(cluster),
    ...checkReplicas(views),
    ...checkVersions(cluster),
    ...checkLevel(cluster),
    checkBackup(cluster, nowWall),
  ];
}

function checkLeader(cluster: ClusterInfo, views: readonly ClusterInfo[]): Finding[] {
  const { ok, error } = findingsOf('leader');
  const { leader, nodes, answeredBy } = cluster;
  const problems = views.flatMap((view) => {
    const ofNode = findingsOf('leader', view.answeredBy);
    if (view.leader !== '' || leader === '') return [];
    return ofNode.error(`knows no leader, although ${leader} leads`, 'see the findings on peers and data');
  });
  if (leader !== '') return orElse(problems, ok(`${leader}, term ${cluster.term}`));
  const withData = nodes.filter((node) => node.reachable && node.condition !== 'empty');
  return [
    error(
      `no node that has answered knows a leader or accepts jobs; ${answeredBy} counts ${withData.length} of ${counted(nodes.length, 'node')} as running with data`,
      `start or reconnect more than half of the voters, and empty no disk: ${RECOVERY}#no-majority-is-left`,
    ),
    ...problems,
  ];
}

function checkMembers(cluster: ClusterInfo): Finding[] {
  const { nodes, joining } = cluster;
  const isJoining = ({ name }: Member): boolean => joining.some((one) => one.name === name);
  const problems = [
    ...nodes.flatMap((member) => (isJoining(member) ? null : memberProblem(member, cluster)) ?? []),
    ...joining.map(({ name, peerAddress }) => {
      const { warning, error } = findingsOf('members', name);
      return nodes.some((member) => member.name === name)
        ? error(`is not connected, and asks to join from ${peerAddress}`, replaceAction(name, cluster))
        : warning(`asks to join from ${peerAddress}`, `run "gearmesh cluster add ${name}", or stop the node`);
    }),
  ];
  return orElse(problems, findingsOf('members').ok(`serving: ${namesOf(nodes)}`));
}

function replaceAction(name: string, { leader }: ClusterInfo): string {
  return leader === '' ? `follow ${RECOVERY}#no-majority-is-left` : `run "gearmesh cluster replace ${name}"`;
}

function memberProblem({ name, role, condition }: Member, cluster: ClusterInfo): Finding | null {
  const { answeredBy } = cluster;
  const { warning, error } = findingsOf('members', name);
  switch (condition) {
    case 'serving':
      if (role !== 'learner') return null;
      return warning(
        'is a learner that has caught up, but does not vote',
        `add another node, so that the number of voters can stay odd, or run "gearmesh cluster promote ${name}"`,
      );
    case 'unreachable':
      return error(
        `unreachable from ${answeredBy}`,
        `start the node; if its disk is lost, start it with an empty one and run "gearmesh cluster replace ${name}"`,
      );
    case 'empty':
      return error('runs without its data, and does not vote', replaceAction(name, cluster));
    case 'stalled':
      return warning(
        'applies the log too slowly, so its workers get no jobs',
        'check the processor, the memory and the disk of its machine',
      );
    case 'catching-up':
      return warning(
        'is a learner that is catching up, and does not vote',
        'wait; if the command that added or replaced the node has ended early, run it again',
      );
    case 'starting':
      return warning('is connected, but does not serve yet', 'wait; if this lasts, read its log');
    case 'draining':
      return warning(
        'is stopping or being removed',
        'wait until it serves again or has left, before you stop another node',
      );
  }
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

function checkReplicas(views: readonly ClusterInfo[]): Finding[] {
  const { ok, error } = findingsOf('replicas');
  const difference = views.find((view) => view.hashDisagreement !== '')?.hashDisagreement;
  if (difference === undefined) return [ok('no difference between state hashes')];
  return [error(difference, 'restart no node, and follow docs/operating/troubleshooting.md#replicas-differ')];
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

function checkBackup({ lastBackupAt, featureLevel }: ClusterInfo, nowWall: number): Finding {
  const { ok, unknown, warning } = findingsOf('backup');
  if (featureLevel < BACKUP_LEVEL) {
    return unknown(
      `backups are recorded from feature level ${BACKUP_LEVEL} on`,
      'run "gearmesh backup list STORE"',
    );
  }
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

function namesOf(members: readonly Member[]): string {
  return members.map(({ name }) => name).join(', ');
}
