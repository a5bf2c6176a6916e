import type { HeldJob } from '../../../cluster/state/inspect/types.js';
import type { SessionView } from '../../../cluster/state/types.js';
import { SLOW_MS_MIN, slowAfterMs } from '../../health/function-rules.js';
import type { List, ListQuery, WorkerRow } from '../view-types.js';
import { each, type Steps, type ViewContext } from './context.js';
import { accepts, finder, Top } from './lists.js';

const FUNCTIONS_SHOWN = 10;
const JOBS_SHOWN = 3;
/** The jobs to show are chosen from this many of a session's oldest jobs. */
const JOBS_EXAMINED = 16;
const SESSIONS_PER_STEP = 50;

/** Stands for the workers of a drain that have left. */
const GONE: Omit<SessionView, 'namespace' | 'name'> = {
  id: 0,
  epoch: 0,
  incarnation: 0,
  host: '',
  node: '',
  state: 'detached',
  resumable: false,
  reserves: false,
  credit: 0,
  held: 0,
  functions: [],
};

/** Visits the sessions that offer a visible function. Functions that the audience may not see are omitted. */
export function eachWorker(
  { core, audience }: ViewContext,
  visit: (session: SessionView) => void,
): Steps<void> {
  const isVisible = audience.filter('readWorkers');
  const visitVisible = (session: SessionView): void => {
    const functions = session.functions.filter(({ name }) => isVisible(session.namespace, name));
    if (functions.length > 0) visit({ ...session, functions });
  };
  return each(
    core.inspector.sessions(),
    audience.rights.everywhere('readWorkers') ? visit : visitVisible,
    SESSIONS_PER_STEP,
  );
}

export function* workers(
  context: ViewContext,
  query: ListQuery & { readonly function?: string },
): Steps<List<WorkerRow>> {
  const { source, core, board, audience } = context;
  const stuck = source.stuck()?.bySession();
  const has = finder(query);
  const isReadable = audience.filter('readJobs');
  const jobsOf = ({ id, namespace }: SessionView): HeldJob[] =>
    core.inspector
      .heldJobs(id, JOBS_EXAMINED)
      .filter((job) => job.startedWall !== 0 && isReadable(namespace, job.function));
  const isSlow = ({ namespace }: SessionView, job: HeldJob): boolean => {
    const ms = board.now - job.startedWall;
    const usual =
      ms < SLOW_MS_MIN ? null : board.functions.find({ namespace, function: job.function })?.usualRunMs;
    return typeof usual === 'number' && ms > slowAfterMs(usual);
  };
  const drainOf = (session: SessionView): string => core.inspector.drainOf(session)?.name ?? '';
  const top = Top.for<SessionView>(query);
  yield* eachWorker(context, (session) => {
    const { functions } = session;
    if (!accepts(query.namespace, session.namespace)) return;
    if (query.function && !functions.some(({ name }) => name === query.function)) return;
    if (![session.name, session.host, session.node].some(has) && !functions.some(({ name }) => has(name)))
      return;
    if (stuck?.has(session.id)) top.add(session, 2);
    else if (drainOf(session) !== '' || session.isResting) top.add(session, 1);
    else top.add(session, jobsOf(session).some((job) => isSlow(session, job)) ? 1 : 0);
  });
  for (const { namespace, name } of query.function ? [] : core.inspector.unmatchedDrains()) {
    const isListed = accepts(query.namespace, namespace) && has(name);
    if (isListed && audience.may('readWorkers', { namespace, function: '*' }))
      top.add({ ...GONE, namespace, name }, 1);
  }
  return top.list(query, (session) => ({
    id: session.id,
    name: session.name,
    namespace: session.namespace,
    host: session.host,
    node: session.node,
    drain: drainOf(session),
    recentFailures: core.inspector.recentFailuresOf(session, board.now),
    resting: session.isResting === true,
    actions: audience.offer(
      'operate',
      { namespace: session.namespace, function: '*' },
      drainOf(session) === '' ? 'drain-worker' : 'resume-worker',
    ),
    connected: session.state === 'attached',
    functions: session.functions.slice(0, FUNCTIONS_SHOWN).map(({ name }) => name),
    functionCount: session.functions.length,
    usedSlots: session.held,
    stuckSlots: stuck?.get(session.id) ?? 0,
    freeSlots: session.credit,
    jobs: jobsOf(session)
      .sort((a, b) => Number(isSlow(session, b)) - Number(isSlow(session, a)))
      .slice(0, JOBS_SHOWN)
      .map((job) => ({
        id: core.idOf(job.seq),
        function: job.function,
        startedAt: job.startedWall,
        slow: isSlow(session, job),
      })),
  }));
}
