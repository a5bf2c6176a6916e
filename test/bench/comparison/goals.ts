import { APPLICATIONS, REPLICATED } from '../applications/table.js';

/** Required ratio of Gearmesh to another system. */
export interface Goal {
  readonly workload: string;
  /** Jobs per second, or the median latency in milliseconds. */
  readonly figure: 'perSecond' | 'p50';
  /** Name of the other system. */
  readonly side: string;
  /** Smallest allowed ratio. */
  readonly least?: number;
  /** Largest allowed ratio. */
  readonly most?: number;
}

const GOALS: readonly Goal[] = [
  ...APPLICATIONS.flatMap(({ workload, least, peers = REPLICATED }) =>
    least === undefined ? [] : peers.map((side): Goal => ({ workload, figure: 'perSecond', side, least })),
  ),
  { workload: 'W1', figure: 'perSecond', side: 'nats-always', least: 1.2 },
  { workload: 'W1', figure: 'perSecond', side: 'rabbitmq', least: 3 },
  { workload: 'W2', figure: 'perSecond', side: 'nats-always', least: 1.6 },
  { workload: 'W2', figure: 'perSecond', side: 'rabbitmq', least: 2.7 },
  { workload: 'W3', figure: 'p50', side: 'rabbitmq', most: 0.8 },
  { workload: 'W6', figure: 'p50', side: 'rabbitmq', most: 0.24 },
];

export function goalOf(workload: string, figure: string, side: string): Goal | null {
  const found = GOALS.find(
    (goal) => goal.workload === workload && goal.figure === figure && goal.side === side,
  );
  return found ?? null;
}

export function reached(goal: Goal, ratio: number): boolean {
  return (goal.least === undefined || ratio >= goal.least) && (goal.most === undefined || ratio <= goal.most);
}

export function shownGoal(goal: Goal): string {
  return goal.least === undefined ? `≤ ${goal.most}` : `≥ ${goal.least}`;
}
