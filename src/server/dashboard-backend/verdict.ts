import { roughly, rounded, whole } from '../../shared/base/text/phrases.js';
import { type FunctionFacts, problemsOfFunction } from '../health/function-rules.js';
import {
  type ClusterFacts,
  expiresSoon,
  headlineOf,
  isLimitNear,
  type NodeFacts,
  problemsOf,
  type QuotaFacts,
  quotaProblems,
} from '../health/rules.js';
import { PROBLEM_KINDS, type Problem } from './view-types.js';

/* Applies the rules of `src/server/health`, and orders the problems. Times are wall ms. An optional fact that is absent causes no problem. */

export interface BoardFacts extends ClusterFacts {
  readonly nodes: readonly (NodeFacts & {
    readonly certificateExpiresAt?: number;
    /** First use of that certificate. */
    readonly certificateSeenAt?: number;
  })[];
  readonly limits?: readonly {
    readonly name: string;
    readonly value: number;
    readonly used: number | null;
  }[];
  readonly quotas?: readonly QuotaFacts[];
}

export interface Facts {
  readonly now: number;
  /** Null if the caller may not read the status of the cluster. */
  readonly cluster: BoardFacts | null;
  readonly functions: Iterable<FunctionFacts>;
}

export interface Finding extends Problem {
  /** Identifies the problem across verdicts. */
  readonly key: string;
  /** Size of the problem, for the order within its kind. */
  readonly weight: number;
  /** What to do about the problem of a function or a quota. */
  readonly action?: string;
  /** The namespace of a quota. */
  readonly namespace?: string;
}

/** Returns the problems, the most severe first. A problem that is also in `before`, the previous verdict, keeps its start. */
export function verdict({ now, cluster, functions }: Facts, before: readonly Finding[] = []): Finding[] {
  const starts = new Map(before.map(({ key, since }) => [key, since]));
  const found = cluster === null ? [] : clusterProblems(cluster, now);
  for (const fn of functions) found.push(...functionProblems(fn, now));
  return found.map((one) => ({ ...one, since: starts.get(one.key) ?? one.since })).sort(bySeverity);
}

/** 0 for the most severe kind. */
export function severityRank(kind: Problem['kind']): number {
  return PROBLEM_KINDS.indexOf(kind);
}

export function bySeverity(a: Finding, b: Finding): number {
  return a.kind === b.kind ? b.weight - a.weight : severityRank(a.kind) - severityRank(b.kind);
}

/** The sentence for a cluster without problems. `startMs`: median time to start; null if it is unknown. */
export function healthySentence(jobsPerSecond: number, startMs: number | null): string {
  if (jobsPerSecond === 0) return 'Everything is healthy.';
  const rate = jobsPerSecond >= 10 ? whole(jobsPerSecond) : rounded(jobsPerSecond);
  return `Everything is healthy: ${rate} jobs/s${startMs === null ? '' : `, ${roughly(startMs)} to start`}.`;
}

function clusterProblems(cluster: BoardFacts, now: number): Finding[] {
  const found: Finding[] = [];
  const common = { severity: 'warning', since: now, target: null, weight: 0 } as const;
  for (const problem of problemsOf(cluster)) {
    const { kind, severity, check, node } = problem;
    if (kind === 'change') continue;
    found.push({ ...common, kind, severity, text: headlineOf(problem), key: `${kind} ${check} ${node}` });
  }
  for (const { name, certificateExpiresAt: expiresAt = 0, certificateSeenAt = 0 } of cluster.nodes) {
    if (expiresAt === 0 || !expiresSoon(certificateSeenAt, expiresAt, now)) continue;
    const text = `A certificate of ${name} ${expiresAt <= now ? 'has expired' : `expires in ${roughly(expiresAt - now)}`}.`;
    found.push({ ...common, kind: 'certificate', text, since: 0, key: `certificate ${name}` });
  }
  for (const { name, value, used } of cluster.limits ?? []) {
    if (used === null || !isLimitNear(name, value, used)) continue;
    const text = `${Math.floor((100 * used) / value)} % of ${name} is used.`;
    found.push({ ...common, kind: 'limit', text, key: `limit ${name}` });
  }
  for (const { namespace, kind, share, text, action } of quotaProblems(cluster.quotas ?? [])) {
    const sentence = `${text[0]!.toUpperCase()}${text.slice(1)}.`;
    found.push({
      ...common,
      kind: 'quota',
      text: sentence,
      action,
      namespace,
      weight: share,
      key: `quota ${kind} ${namespace}`,
    });
  }
  return found;
}

function functionProblems(fn: FunctionFacts, now: number): Finding[] {
  const target = { namespace: fn.namespace, function: fn.function };
  return problemsOfFunction(fn, now).map((one) => ({
    ...one,
    target,
    key: `${one.kind} ${fn.namespace} ${fn.function}`,
  }));
}
