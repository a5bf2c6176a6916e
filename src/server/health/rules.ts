/** The rules by which `status`, `doctor`, the dashboard and the probes judge a cluster and its nodes. */
import { counted, roughly, roughSize, whole } from '../../shared/base/text/phrases.js';

/** A caller passes the facts that it has. An absent fact causes no problem. */
export interface NodeFacts {
  readonly name: string;
  readonly role?: string;
  readonly condition?: string;
  readonly diskLow?: boolean;
  /** The cause while the node is sick or recovers; otherwise ''. */
  readonly sickness?: string;
  /** The cause while the node has more work than CPU time; otherwise ''. */
  readonly overload?: string;
  /** Age of the oldest pending disk operation. */
  readonly diskPendingMs?: number;
  /** Stuck slots of the workers that are connected to the node. */
  readonly stuckSlots?: number;
  /** True if the node has committed another log than the node whose view this is. */
  readonly hasLogConflict?: boolean;
}

export interface ClusterFacts {
  /** The node whose view this is. */
  readonly answeredBy: string;
  /** '' if no leader is known. */
  readonly leader: string;
  /** Description of differing state hashes; '' if they agree. */
  readonly hashDisagreement: string;
  readonly nodes: readonly NodeFacts[];
}

/** The part of the cluster's facts that the rules for a node can use. */
type Viewpoint = Pick<ClusterFacts, 'answeredBy' | 'leader'>;

export interface HealthProblem {
  /** '' for the whole cluster. */
  readonly node: string;
  /** `change`: a normal step of a restart or of a change of members. Only `doctor` lists it. */
  readonly kind:
    | 'no-leader'
    | 'diverged'
    | 'log-conflict'
    | 'node-offline'
    | 'node-sick'
    | 'node-overloaded'
    | 'disk-low'
    | 'stuck-slots'
    | 'change';
  readonly severity: 'error' | 'warning';
  /** The check of `doctor` that reports the problem. */
  readonly check: 'leader' | 'replicas' | 'data' | 'members' | 'cpu' | 'disk-space' | 'disk-sync' | 'workers';
  /** The cause, without the name of the node. */
  readonly text: string;
  readonly action: string;
  /** The sentence for `status` and the dashboard, if it is not "NODE: TEXT.". */
  readonly headline?: string;
  /** The calls that should go to other nodes. If set, the node is not ready. */
  readonly diverts?: 'new-jobs' | 'all';
}

/** False if the rule finds no problem. */
type Found = Omit<HealthProblem, 'node'> | false;

export const RECOVERY = 'docs/operating/recovery.md';
export const FREE_SPACE =
  'enlarge the volume or free some space: docs/operating/troubleshooting-resources.md#a-disk-is-full';
export const OVERLOADED_NODE = 'docs/operating/troubleshooting-resources.md#a-node-is-overloaded';

const SICK_NODE = 'docs/operating/troubleshooting-nodes.md#a-node-is-sick';
/** Age from which a pending disk operation is a problem even if no other node is quicker. */
const DISK_HANGS_MS = 5_000;

const CLUSTER_RULES: readonly ((cluster: ClusterFacts) => Found)[] = [
  ({ leader, answeredBy, nodes }) =>
    leader === '' && {
      kind: 'no-leader',
      severity: 'error',
      check: 'leader',
      text: `no node that has answered knows a leader or accepts jobs; ${answeredBy} counts ${nodes.filter(runsWithData).length} of ${counted(nodes.length, 'node')} as running with data`,
      action: `start or reconnect more than half of the voters, and empty no disk: ${RECOVERY}#no-majority-is-left`,
      headline: 'No leader. New jobs are not accepted.',
    },
  ({ hashDisagreement }) =>
    hashDisagreement !== '' && {
      kind: 'diverged',
      severity: 'error',
      check: 'replicas',
      text: hashDisagreement,
      action: 'restart no node, and follow docs/operating/troubleshooting-nodes.md#replicas-differ',
      headline: `The nodes have diverged: ${hashDisagreement}.`,
    },
  ({ nodes, answeredBy }) => {
    const others = nodes.flatMap(({ name, hasLogConflict }) => (hasLogConflict ? name : []));
    return others.length > 0 && conflictProblem(answeredBy, others);
  },
  ({ nodes }) => {
    const slots = nodes.reduce((sum, { stuckSlots = 0 }) => sum + stuckSlots, 0);
    return slots > 0 && stuckProblem(slots, []);
  },
];

const OFFLINE = { kind: 'node-offline', severity: 'error', check: 'members' } as const;
const CHANGE = { kind: 'change', severity: 'warning', check: 'members' } as const;

const NODE_RULES: readonly ((node: NodeFacts, from: Viewpoint) => Found)[] = [
  ({ name, condition }, { answeredBy, leader }) =>
    condition === 'unreachable' && {
      ...OFFLINE,
      text: `unreachable from ${answeredBy}`,
      action: `start the node; if its disk is lost, ${leader === '' ? '' : 'start it with an empty one and '}${replaceAction(name, { answeredBy, leader })}`,
      headline: `${name} is offline.`,
    },
  ({ name, condition }, from) =>
    condition === 'empty' && {
      ...OFFLINE,
      text: 'runs without its data, and does not vote',
      action: replaceAction(name, from),
      headline: `${name} has lost its data and must be replaced.`,
    },
  ({ name, diskLow }) =>
    diskLow === true && {
      kind: 'disk-low',
      severity: 'error',
      check: 'disk-space',
      text: 'the disk is nearly full: free some space',
      action: FREE_SPACE,
      headline: `${name} is low on disk space.`,
      diverts: 'new-jobs',
    },
  ({ sickness = '' }) =>
    sickness !== '' && {
      kind: 'node-sick',
      severity: 'error',
      check: 'members',
      text: sickness,
      action: `stop no other node; this one returns by itself once the cause has ended: ${SICK_NODE}`,
      diverts: 'all',
    },
  (node) =>
    !node.sickness &&
    hasHangingDisk(node) && {
      kind: 'node-sick',
      severity: 'error',
      check: 'disk-sync',
      text: `a disk operation has been pending for ${roughly(node.diskPendingMs!)}`,
      action: `check the volume, and any storage that the nodes share: ${SICK_NODE}`,
    },
  ({ name, overload = '' }) => overload !== '' && overloadProblem(name, overload),
  ({ condition, sickness }) =>
    condition === 'stalled' &&
    !sickness && {
      kind: 'node-sick',
      severity: 'warning',
      check: 'members',
      text: 'applies the log too slowly, so its workers get no jobs',
      action: 'check the processor, the memory and the disk of its machine',
    },
  ({ condition }) =>
    condition === 'starting' && {
      ...CHANGE,
      text: 'is connected, but does not serve yet',
      action: 'wait; if this lasts, read its log',
    },
  ({ condition }) =>
    condition === 'draining' && {
      ...CHANGE,
      diverts: 'all',
      text: 'is stopping or being removed',
      action: 'wait until it serves again or has left, before you stop another node',
    },
  ({ condition }) =>
    condition === 'catching-up' && {
      ...CHANGE,
      text: 'is a learner that is catching up, and does not vote',
      action: 'wait; if the command that added or replaced the node has ended early, run it again',
    },
  ({ name, role, condition }) =>
    condition === 'serving' &&
    role === 'learner' && {
      ...CHANGE,
      text: 'is a learner that has caught up, but does not vote',
      action: `add another node, so that the number of voters can stay odd, or run "gearmesh cluster promote ${name}"`,
    },
];

/** Returns the problems of the whole cluster, then those of each node. */
export function problemsOf(cluster: ClusterFacts): HealthProblem[] {
  const found = CLUSTER_RULES.flatMap((rule) => rule(cluster) || []).map((one) => ({ ...one, node: '' }));
  return [...found, ...cluster.nodes.flatMap((node) => problemsOfNode(node, cluster))];
}

export function problemsOfNode(node: NodeFacts, from: Viewpoint): HealthProblem[] {
  return NODE_RULES.flatMap((rule) => rule(node, from) || []).map((one) => ({ ...one, node: node.name }));
}

export function headlineOf({ node, text, headline }: HealthProblem): string {
  return headline ?? `${node || 'The cluster'}: ${text}.`;
}

export function replaceAction(name: string, { leader }: Viewpoint): string {
  return leader === '' ? `follow ${RECOVERY}#no-majority-is-left` : `run "gearmesh cluster replace ${name}"`;
}

export function hasHangingDisk({ diskPendingMs = 0 }: NodeFacts): boolean {
  return diskPendingMs >= DISK_HANGS_MS;
}

/** Returns the condition of a node for people. Unlike `NodeFacts.condition`, it is `serving` only if the node can serve. */
export function conditionText(node: NodeFacts & { readonly condition: string }, hasLeader = true): string {
  if (node.hasLogConflict) return 'log conflicts';
  if (node.sickness) return 'sick';
  if (node.condition === 'empty') return 'empty disk';
  if (node.condition !== 'serving') return node.condition.replace('-', ' ');
  if (hasHangingDisk(node)) return 'disk hangs';
  if (!hasLeader) return 'no leader';
  return node.diskLow ? 'low on disk' : 'serving';
}

function runsWithData({ condition }: NodeFacts): boolean {
  return condition !== 'unreachable' && condition !== 'empty';
}

/** As in the alert: true above 80 % of a limit. A busy cluster itself keeps the use of the limits on groups near 90 %. */
export function isLimitNear(name: string, value: number, used: number): boolean {
  const share = name === 'limits.groups-max' || name === 'limits.kept-jobs-max' ? 0.92 : 0.8;
  return value !== 0 && used > value * share;
}

type RejectingKind = 'jobs' | 'bytes' | 'functions';

export interface QuotaFacts {
  readonly name: string;
  /** 0: none. */
  readonly quota: Readonly<Record<RejectingKind, number>>;
  readonly used: Readonly<Record<RejectingKind, number>>;
}

interface QuotaProblem {
  readonly namespace: string;
  readonly kind: RejectingKind;
  /** Used share of the quota. */
  readonly share: number;
  readonly text: string;
  readonly action: string;
}

/** As in the alert: the quotas that are nearly reached. That on running jobs rejects nothing, and a busy namespace stays at it. */
export function quotaProblems(namespaces: readonly QuotaFacts[]): QuotaProblem[] {
  return namespaces.flatMap(({ name, quota, used }) =>
    (['jobs', 'bytes', 'functions'] as const)
      .filter((kind) => isLimitNear(kind, quota[kind], used[kind]))
      .map((kind) => {
        const share = used[kind] / quota[kind];
        const shown = kind === 'bytes' ? roughSize : whole;
        const text = `the namespace ${name} has ${share < 1 ? 'nearly ' : ''}reached its quota on ${kind}: ${shown(used[kind])} of ${shown(quota[kind])}`;
        const action =
          'free some of the quota, or raise it with "gearmesh namespaces limit": docs/operating/quotas.md#a-quota-is-almost-reached';
        return { namespace: name, kind, share, text, action };
      }),
  );
}

/** As in the alert: true in the last 14 days of a certificate, but only in the last fifth of its time, because it may be short-lived. */
export function expiresSoon(fromWall: number, untilWall: number, nowWall: number): boolean {
  return untilWall - nowWall < Math.min(14 * 86_400_000, (untilWall - fromWall) / 5);
}

export function conflictProblem(name: string, others: readonly string[]) {
  const conflict = `conflicts with that of ${others.join(', ')}`;
  return {
    kind: 'log-conflict',
    severity: 'error',
    check: 'data',
    text: `the log ${conflict}: each side may have jobs that the other lacks`,
    action: `delete nothing, and choose one log: ${RECOVERY}#a-disk-was-restored-from-an-old-copy`,
    headline: `The log of ${name} ${conflict}.`,
  } as const;
}

export function overloadProblem(name: string, cause: string) {
  return {
    kind: 'node-overloaded',
    severity: 'warning',
    check: 'cpu',
    text: `overloaded: ${cause}`,
    action: `raise or remove the CPU limit, or provide more CPU time; send fewer, larger calls with an SDK or batches; or lower the load: ${OVERLOADED_NODE}`,
    headline: `${name} is overloaded: ${cause}.`,
  } as const;
}

/** `workers`: the names of some of the workers, if they are known. */
export function stuckProblem(slots: number, workers: readonly string[]) {
  const text = `${counted(slots, 'worker slot is', 'worker slots are')} stuck: handlers still run after the end of their attempts`;
  const names = workers.length === 0 ? '' : `, beginning with ${workers.join(', ')}`;
  const action = `restart these workers${names}: docs/operating/troubleshooting-jobs.md#worker-slots-are-stuck`;
  return {
    kind: 'stuck-slots',
    severity: 'warning',
    check: 'workers',
    text,
    action,
    headline: `${text}.`,
  } as const;
}
