import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/real-cluster.js';
import { longestGap } from '../gaps.js';
import { median } from '../gauge.js';
import type { ActiveFault } from './conditions.js';

/** Default time between two submissions. No pause can be shorter. */
export const PACE_MS = 50;
/** Number of jobs that start before the fault. */
const WARM_JOBS = 8;
/** Time limit for those jobs, and for the first effect of the fault. */
const WAIT_MS = 15_000;
/** The median is that of the submissions in this last part of the fault. */
const LAST_MS = 1_500;

/** A client and a worker of one system, and the fault of their node. */
export interface Subject {
  submit(): Promise<unknown>;
  /** Receives the `performance.now()` of each start of a job. */
  readonly starts: readonly number[];
  inject(): ActiveFault;
}

/** Times in milliseconds. A pause that has not ended counts until the end of the fault. */
export interface Pauses {
  readonly acceptPause: number;
  readonly startPause: number;
  /** Median time of the last submissions; infinite if half of them were not accepted before the fault ended. */
  readonly endMedian: number;
  /** Number of failed submissions. */
  readonly errors: number;
  readonly effect: string;
}

/** Submits jobs at a fixed rate, until `seconds` after the first effect of the fault. Rejects if the fault has no effect. */
export async function measurePauses(
  { submit, starts, inject }: Subject,
  seconds: number,
  paceMs = PACE_MS,
): Promise<Pauses> {
  const accepts: number[] = [];
  const waits: number[] = [];
  let errors = 0;
  const pace = setInterval(() => {
    const began = performance.now();
    const position = waits.push(Number.POSITIVE_INFINITY) - 1;
    submit().then(
      () => {
        accepts.push(performance.now());
        waits[position] = performance.now() - began;
      },
      () => errors++,
    );
  }, paceMs);
  let fault: ActiveFault | undefined;
  try {
    await until(WAIT_MS, () => Math.min(accepts.length, starts.length) >= WARM_JOBS);
    const from = performance.now();
    fault = inject();
    const { effect } = fault;
    await until(WAIT_MS, async () => (await effect()) !== '').catch(() => {
      throw new Error('the fault had no effect');
    });
    await sleep(seconds * 1_000);
    const pause = (at: readonly number[]): number =>
      longestGap({ at, waits: at.map(() => 0) }, from, performance.now());
    const endMedian = median(waits.slice(-LAST_MS / paceMs));
    return {
      acceptPause: pause(accepts),
      startPause: pause(starts),
      endMedian,
      errors,
      effect: await effect(),
    };
  } finally {
    clearInterval(pace);
    fault?.end();
  }
}
