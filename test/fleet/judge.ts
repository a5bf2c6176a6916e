import { type FleetEvent, type Kind, PLANNED_EVENTS, type Plan } from './plan.js';

/** One line of the output of a fleet's process. `dialed`: a web request has opened a connection. */
export interface JobEvent {
  readonly type: 'submitted' | 'dialed' | 'accepted' | 'rejected' | 'started' | 'aborted' | 'finished';
  readonly kind: Kind;
  readonly job: string;
  readonly detail: string;
  /** Monotonic time of its arrival in the test, milliseconds. */
  readonly atMs: number;
}

/** One event of the plan, until the fleet is at rest again. */
export interface Period {
  readonly event: FleetEvent | 'start';
  readonly fromMs: number;
  readonly untilMs: number;
  /** Connections that workers and long-lived clients have begun. */
  readonly connections: number;
}

export interface FleetRun {
  readonly plan: Plan;
  readonly jobs: readonly JobEvent[];
  readonly periods: readonly Period[];
  readonly failedProbes: readonly string[];
  /** The highest memory of any node, and its limit, bytes. */
  readonly peakBytes: number;
  readonly limitBytes: number;
}

/**
 * New connections that one event may cause, as a multiple of those that the workers keep. In a rollout, a worker can meet all three
 * stops. Workers without a connection open further ones while their first one waits for its handshake.
 */
const CONNECTIONS_FACTOR: Readonly<Record<Period['event'], number>> = {
  start: 6,
  rollout: 4,
  'simultaneous stops': 4,
  'half of the workers replaced': 4,
  'leader kill': 4,
  pause: 2,
};
/** Allows for the long-lived clients and the test itself. */
const OTHER_CONNECTIONS = 50;

/** Returns the number of connections that the workers of a plan keep. */
export function keptConnections({ workers, route }: Plan): number {
  const gearman = workers.gearman * (route === 'one address' ? 1 : 3);
  return workers.go + workers.grpc + 2 * (workers.typescript + workers.http) + gearman;
}

/** Returns the violated rules, for people. */
export function judge(run: FleetRun): string[] {
  const problems = [...run.failedProbes];
  const report = (what: string, events: readonly JobEvent[]): void => {
    const [first] = events;
    if (first === undefined) return;
    const during = run.periods.findLast(({ fromMs }) => fromMs <= first.atMs)?.event;
    problems.push(
      `${events.length} ${what}; the first is ${first.job}, at "${during}" ${first.detail}`.trim(),
    );
  };
  const { aborted, repeated, rejected, lost } = harmed(run);
  const isUnexcused = withoutExcuse(run);
  // Gearman has no way to move a running job to another node.
  const isPromised = (event: JobEvent): boolean => event.kind !== 'gearman' && isUnexcused(event);
  report('running jobs were aborted', aborted.filter(isPromised));
  report('jobs started again', repeated.filter(isPromised));
  report('submissions failed', rejected.filter(isUnexcused));
  report('accepted jobs never finished', lost);
  if (run.peakBytes > run.limitBytes)
    problems.push(`a node used ${run.peakBytes} of ${run.limitBytes} bytes`);
  for (const { event, connections } of run.periods) {
    const max = CONNECTIONS_FACTOR[event] * keptConnections(run.plan) + OTHER_CONNECTIONS;
    if (connections > max)
      problems.push(`"${event}" caused ${connections} new connections; at most ${max} may`);
  }
  return problems;
}

/** Returns the events that show harm, whatever its cause. */
export function harmed({ jobs }: Pick<FleetRun, 'jobs'>) {
  const ofType = (wanted: JobEvent['type']): JobEvent[] => jobs.filter(({ type }) => type === wanted);
  const finished = new Set(ofType('finished').map(({ job }) => job));
  const started = new Set<string>();
  return {
    aborted: ofType('aborted'),
    repeated: ofType('started').filter(({ job }) => started.size === started.add(job).size),
    rejected: ofType('rejected'),
    lost: ofType('accepted').filter(({ job }) => !finished.has(job)),
  };
}

/** Returns a test for harm that no kill or pause can explain, because none lay between the submission and the harm. */
function withoutExcuse({ jobs, periods }: FleetRun): (event: JobEvent) => boolean {
  const planned: readonly string[] = ['start', ...PLANNED_EVENTS];
  const faults = periods.filter(({ event }) => !planned.includes(event));
  const submitted = new Map(
    jobs.filter(({ type }) => type === 'submitted').map((one) => [one.job, one.atMs]),
  );
  return ({ job, atMs }) =>
    !faults.some(({ fromMs, untilMs }) => fromMs <= atMs && submitted.get(job)! <= untilMs);
}
