import { GearmeshError } from '../../../cluster/state/errors.js';
import {
  type KeyView,
  NUMERIC_DEFAULTS,
  type QueueDefaults,
  type Settings,
} from '../../../cluster/state/types.js';
import { jobsAre, roughly, rounded } from '../../../shared/base/text/phrases.js';
import { FunctionFigures } from '../board/function-figures.js';
import { type Finding, verdict } from '../verdict.js';
import {
  type Backoff,
  type ErrorText,
  FUNCTION_SERIES,
  type FunctionAction,
  type FunctionDetail,
  type FunctionName,
  type FunctionRow,
  type FunctionSort,
  type KeyRow,
  type List,
  type Problem,
  type Query,
} from '../view-types.js';
import { heldText } from '../waiting.js';
import { chart, SCALES } from './charts.js';
import { each, type Steps, type ViewContext } from './context.js';
import { limitPhrases, sentence, wordingAt } from './holds.js';
import { accepts, finder, Top } from './lists.js';

const KEYS_SHOWN = 20;
const KEYS_PER_STEP = 200;

const SCORES: Readonly<Record<FunctionSort, (fn: FunctionFigures, place: number) => number>> = {
  name: (_, place) => place,
  waiting: (fn) => fn.waiting,
  oldest: (fn) => -(fn.oldestAt || Number.MAX_SAFE_INTEGER),
  running: (fn) => fn.running,
  workers: (fn) => fn.workers,
  failed: (fn) => fn.failedPerMinute,
  accepted: (fn) => fn.acceptedPerSecond,
};

export function* functions(
  context: ViewContext,
  query: Query & { view: 'functions' },
): Steps<List<FunctionRow>> {
  const { sort = 'name', namespace } = query;
  const sign = sort.startsWith('-') ? 1 : -1;
  const score = SCORES[sort.replace('-', '') as FunctionSort];
  const has = finder(query);
  const top = Top.for<FunctionFigures>(query);
  yield* each(context.audience.visible(context.board.functions.all), (fn) => {
    if (accepts(namespace, fn.namespace) && has(fn.function)) top.add(fn, sign * score(fn, top.total));
  });
  return top.list(query, (fn) => functionRow(context, fn));
}

export function functionRow({ board, audience }: ViewContext, fn: FunctionFigures): FunctionRow {
  const actions: FunctionAction[] = [fn.paused ? 'resume' : 'pause'];
  if (fn.waiting + fn.scheduled > 0) actions.push('purge');
  else if (fn.running + fn.workers === 0) actions.push('drop');
  return {
    namespace: fn.namespace,
    function: fn.function,
    waiting: fn.waiting,
    held: fn.held,
    scheduled: fn.scheduled,
    inBackoff: fn.inBackoff,
    running: fn.running,
    oldestAt: fn.oldestAt,
    acceptedPerSecond: rounded(fn.acceptedPerSecond),
    succeededPerSecond: rounded(fn.succeededPerSecond),
    failedPerMinute: fn.failedPerMinute,
    attemptsPerMinute: fn.attemptsPerMinute,
    workers: fn.workers,
    freeSlots: fn.queue.credits,
    paused: fn.paused,
    unacknowledged: fn.unacknowledged,
    limits: limitPhrases(fn.queue),
    problem: fn.problem,
    lastHour:
      fn.hour === null ? [] : chart(fn.hour, ['accepted'], SCALES.sparkline, board.now).series.accepted,
    actions: audience.offer('operate', fn, ...actions),
  };
}

/** Sums by namespace. A page has room for the buttons of three. */
export function backoffsOf({ core, audience }: ViewContext, some: readonly FunctionFigures[]): Backoff[] {
  const sums = new Map<string, number>();
  for (const fn of some) {
    if (fn.inBackoff > 0 && audience.offer('operate', fn, 'end-backoff').length > 0)
      sums.set(fn.namespace, (sums.get(fn.namespace) ?? 0) + fn.inBackoff);
  }
  const asOf = { lastJob: core.lastJob, index: core.appliedIndex };
  return [...sums].slice(0, 3).map(([namespace, jobs]) => ({ namespace, jobs, asOf }));
}

function errorText(error?: ErrorText | null): string {
  return [error?.code, error?.message.split('\n')[0]].filter(Boolean).join(': ');
}

export function findingsOf(
  { core, board: { now, errors }, audience }: ViewContext,
  some: readonly FunctionFigures[],
): Finding[] {
  const names = new Set(some.filter((fn) => fn.hasFailedJobs).map((fn) => fn.function));
  const isReadable = audience.filter('readJobs');
  const groups =
    names.size === 0 ? [] : core.failureGroups((namespace, fn) => names.has(fn) && isReadable(namespace, fn));
  const facts = some.map((fn) => ({
    ...fn,
    topError:
      fn.failingSince === 0 || !isReadable(fn.namespace, fn.function)
        ? ''
        : errorText(
            errors.of(fn, now - 60_000, core.inspector)[0] ??
              core.inspector.outageOf(fn.namespace, fn.function)?.error,
          ),
    failures: groups.filter(
      (group) =>
        group.unacknowledged > 0 && group.function === fn.function && group.namespace === fn.namespace,
    ),
  }));
  return verdict({ now, cluster: null, functions: facts });
}

export function problemOf({ kind, severity, text, since, target }: Finding): Problem {
  return { kind, severity, text, since, target };
}

/** Reads the counters from the state, because the last reading may be older than the function or than an action on it. */
export function* functionDetail(context: ViewContext, name: FunctionName): Steps<FunctionDetail> {
  const { core, board, audience } = context;
  const queue = audience.may('readQueues', name) ? core.queue(name.namespace, name.function) : null;
  if (queue === null)
    throw new GearmeshError('NOT_FOUND', { message: `function ${name.function} not found` });
  const read = board.functions.find(name);
  if (read !== undefined) board.functions.keepHistory(read, true);
  const fn = (read ?? new FunctionFigures(queue)).withCounters(queue, board.now, core.inspector);
  const showsKeys = fn.queue.flow !== undefined && audience.may('readKeys', name);
  const keys = showsKeys ? yield* topKeys(context, name) : { rows: [], total: 0 };
  const { succeeded, failed, cancelled, expired } = fn.queue;
  return {
    ...functionRow(context, fn),
    problems: findingsOf(context, [fn]).map(problemOf),
    forecast: forecast(fn),
    backoffs: backoffsOf(context, [fn]).map((one) => ({ ...one, function: fn.function })),
    ended: { succeeded, failed, cancelled, expired },
    chart: chart(fn.hour, FUNCTION_SERIES, SCALES['1h'], board.now),
    errors: audience.may('readJobs', name) ? board.errors.of(fn, board.now - 3_600_000, core.inspector) : [],
    keys,
    resultEviction: queue.resultEviction,
    defaults: {
      own: queue.defaults ?? {},
      declared: queue.declaredDefaults ?? {},
      cluster: audience.rights.somewhere('readCluster') ? clusterDefaults(core.settings) : {},
      actions: audience.offer('operate', fn, 'defaults'),
    },
  };
}

function clusterDefaults(settings: Settings): QueueDefaults {
  return Object.fromEntries(
    NUMERIC_DEFAULTS.flatMap((name) => (name === 'runTimeoutMs' ? [] : [[name, settings[name]]])),
  );
}

function forecast(fn: FunctionFigures): string {
  const { waiting, held, clearedPerSecond: rate } = fn;
  if (waiting === 0) return 'No jobs are waiting.';
  if (fn.pausedByRestore) {
    return 'A restore from a backup has paused the function. "gearmesh queues resume --restored" resumes all such functions.';
  }
  if (fn.paused) return 'No job starts until the function is resumed.';
  if (fn.queueProblem === 'no-workers') return 'No job starts until a worker connects.';
  if (fn.queueProblem === 'drained') return 'No job starts until a worker is resumed, or another connects.';
  if (rate > 0) return `Empty in ${roughly(Math.max(2_000, (1_000 * waiting) / rate))} at the current rate.`;
  if (rate < 0) return `The backlog grows by ${rounded(-rate)} jobs/s.`;
  return held > 0
    ? `${jobsAre(held)} held back by limits.`
    : 'The backlog has not changed in the last seconds.';
}

function* topKeys({ core, board }: ViewContext, name: FunctionName): Steps<List<KeyRow>> {
  const top = new Top<KeyView>(KEYS_SHOWN);
  let after = 0;
  do {
    const page = core.listKeys({ ...name, after, pageSize: KEYS_PER_STEP, budget: KEYS_PER_STEP });
    for (const key of page.keys) top.add(key, key.waiting);
    after = page.next;
    yield;
  } while (after !== 0);
  return top.list({}, ({ key, waiting, running, oldestWaitingWall, held }) => ({
    key,
    waiting,
    running,
    oldestAt: oldestWaitingWall,
    held: held === null ? '' : sentence(heldText({ ...name, key }, held, wordingAt(board.now))),
  }));
}
