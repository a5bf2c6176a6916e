import { CALL_BYTES } from '../../../../src/shared/base/intake/intake.js';
import { goodput, type Judged, judge, needsMoreSeconds, type Trial } from '../judge.js';
import { CLOSED, type Span, WAITING_SECONDS } from '../load.js';
import { BURST, STARVED, USUAL } from '../plan.js';
import { REQUEST_BYTES } from './costs.js';
import type { ModelPlan } from './plan.js';
import { Stage } from './stage.js';

const TRIGGER_SECONDS = 20;
/** Calls that share connections cost a real node this many times as much in the small batches in which its capacity is measured. */
const SMALL_BATCHES = 1.2;
/** Least share of the capacity that completes during a burst of clients that can be held. */
const HELD_GOODPUT_MIN = 0.8;
/** The most connections of a proxy to a node. */
const DIALS_MAX = 30;

/** The trial of ../trial.ts in virtual time. */
export function runModel(plan: ModelPlan, seed: number): Judged {
  const stage = new Stage(plan, seed);
  const { nodes } = stage;
  stage.limit(0.5);
  stage.offer(100, 5);
  stage.offer(CLOSED, 2);
  stage.limit(plan.cores);
  stage.offer(CLOSED, 2);
  const capacity = stage.offer(CLOSED, 5).done / 5;
  stage.waitingMax = Math.min(plan.waitingMax, WAITING_SECONDS * capacity);
  if (plan.edge === 'grpc') for (const { process } of nodes) process.slowness /= SMALL_BATCHES;
  stage.offer(USUAL * capacity, 2);
  for (const node of nodes) node.elections = 0;
  const burst = plan.trigger === 'burst' ? stage.offer(BURST * capacity, TRIGGER_SECONDS) : null;
  if (burst === null) {
    stage.limit(plan.cores * STARVED);
    stage.offer(USUAL * capacity, TRIGGER_SECONDS);
    stage.limit(plan.cores);
  }
  const after: Span[] = [];
  while (needsMoreSeconds({ capacity, after })) after.push(stage.offer(USUAL * capacity, 1));
  const elections = nodes.reduce((sum, node) => sum + node.elections, 0);
  const trial = { plan, capacity, burst, after, total: stage.counts, failedProbes: [], sick: [], elections };
  return { trial, problems: [...judge(trial), ...judgeInside(stage, plan, trial)] };
}

/** The rules that only the model can check, or only without the noise of a machine. */
function judgeInside({ nodes, channels }: Stage, plan: ModelPlan, trial: Trial): string[] {
  const isHeld = plan.edge === 'grpc' && plan.library === 'usual' && !plan.sharedChannels;
  const share = isHeld && trial.burst !== null ? goodput(trial, trial.burst) : 1;
  const dials = Math.max(0, ...channels.map(({ connections }) => connections));
  // A Gearman call needs no room, because its connection pauses.
  const waiting = plan.edge === 'gearman' ? 0 : Math.max(...nodes.map(({ waitingPeak }) => waitingPeak));
  return [
    share < HELD_GOODPUT_MIN &&
      `only ${share.toFixed(2)} of the capacity completed, although the clients queue`,
    dials > DIALS_MAX && `a proxy opened ${dials} connections to one node`,
    (waiting - 1) * (CALL_BYTES + REQUEST_BYTES) > plan.memoryBytes / 12 &&
      `${waiting} calls waited at one node`,
  ].filter((problem) => problem !== false);
}
