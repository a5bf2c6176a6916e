import { rounded } from '../../../shared/base/text/phrases.js';
import { canLose } from '../../health/restart-check.js';
import type { FunctionFigures } from '../board/function-figures.js';
import { PROBLEMS_SHOWN, Troubled, urgency } from '../problems.js';
import { bySeverity, healthySentence } from '../verdict.js';
import type { Overview, Status } from '../view-types.js';
import { mean } from './charts.js';
import { each, type Steps, type ViewContext } from './context.js';
import { backoffsOf, findingsOf, functionRow, problemOf } from './functions.js';
import { Top } from './lists.js';
import { eachWorker } from './workers.js';

const FUNCTIONS_SHOWN = 10;
const NAMESPACES_SHOWN = 100;

export function* status(context: ViewContext): Steps<Status> {
  const { board, audience } = context;
  const seesCluster = audience.rights.somewhere('readCluster');
  const ofCluster = board.clusterProblems.filter(
    ({ kind, namespace }) =>
      seesCluster ||
      kind === 'no-leader' ||
      (namespace !== undefined && audience.rights.inNamespace('readQueues', namespace)),
  );
  const troubled = new Troubled();
  let problemCount = ofCluster.length;
  let rate = 0;
  yield* each(audience.visible(board.functions.all), (fn) => {
    rate += fn.succeededPerSecond;
    if (fn.problem === null) return;
    problemCount += fn.problemCount;
    troubled.add(fn);
  });
  const findings = [...ofCluster.slice(0, PROBLEMS_SHOWN), ...findingsOf(context, troubled.items())].sort(
    bySeverity,
  );
  return {
    now: context.source.node.wallMs(),
    leaderlessSince: ofCluster.find(({ kind }) => kind === 'no-leader')?.since ?? 0,
    problems: findings.map(problemOf),
    problemCount,
    healthy: healthySentence(rate, audience.seesAll ? (board.timeToStart?.medianMs ?? null) : null),
  };
}

export function* overview(context: ViewContext): Steps<Overview> {
  const { board, audience } = context;
  const visible = audience.visible(board.functions.all);
  const troubled = new Top<FunctionFigures>(FUNCTIONS_SHOWN);
  const busiest = new Top<FunctionFigures>(FUNCTIONS_SHOWN);
  const namespaces: string[] = [];
  const backingOff: FunctionFigures[] = [];
  const sums = {
    waiting: 0,
    held: 0,
    scheduled: 0,
    inBackoff: 0,
    running: 0,
    oldestAt: 0,
    acceptedPerSecond: 0,
    succeededPerSecond: 0,
    failedPerMinute: 0,
    attemptsPerMinute: 0,
  };
  yield* each(visible, (fn) => {
    sums.waiting += fn.waiting;
    sums.held += fn.held;
    sums.scheduled += fn.scheduled;
    sums.inBackoff += fn.inBackoff;
    if (fn.inBackoff > 0) backingOff.push(fn);
    sums.running += fn.running;
    sums.acceptedPerSecond += fn.acceptedPerSecond;
    sums.succeededPerSecond += fn.succeededPerSecond;
    sums.failedPerMinute += fn.failedPerMinute;
    sums.attemptsPerMinute += fn.attemptsPerMinute;
    if (fn.oldestAt !== 0 && (sums.oldestAt === 0 || fn.oldestAt < sums.oldestAt))
      sums.oldestAt = fn.oldestAt;
    if (namespaces.length < NAMESPACES_SHOWN && namespaces.at(-1) !== fn.namespace)
      namespaces.push(fn.namespace);
    if (fn.problem === null) busiest.add(fn, fn.attemptsPerMinute + fn.running + fn.waiting);
    else troubled.add(fn, urgency(fn));
  });
  const workers = { count: 0, slots: sums.running };
  yield* eachWorker(context, (session) => {
    if (session.state !== 'attached' || context.core.inspector.drainOf(session) !== null) return;
    workers.count++;
    workers.slots += session.credit;
  });
  const { members } = board.cluster!;
  const online = members.filter(({ reachable }) => reachable).length;
  const start = audience.seesAll ? board.timeToStart : null;
  return {
    ...sums,
    backoffs: backoffsOf(context, backingOff),
    acceptedPerSecond: rounded(sums.acceptedPerSecond),
    succeededPerSecond: rounded(sums.succeededPerSecond),
    functions: visible.length,
    namespaces,
    workers: audience.rights.somewhere('readWorkers') ? workers : null,
    timeToStart: start === null ? null : { medianMs: rounded(start.medianMs), p95Ms: rounded(start.p95Ms) },
    acceptedPerSecondHourAgo: audience.seesAll
      ? mean(board.minutes, 0, board.minutes.stepAt(board.now) - 60, 1)
      : null,
    nodes: audience.rights.somewhere('readCluster')
      ? { online, total: members.length, canLose: canLose(members) }
      : null,
    attention: troubled.items().map((fn) => functionRow(context, fn)),
    busiest: busiest.items().map((fn) => functionRow(context, fn)),
  };
}
