import type {
  CallOptions,
  QueueName,
  QueuePage,
  ReadOptions,
} from '../../../cluster/node/contract/interface.js';
import type { Permission } from '../../../cluster/node/contract/permissions.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { JobState, JobView, QueueView } from '../../../cluster/state/types.js';
import { gearmanHandle, seqOfHandle } from '../../../shared/base/gearman-handle.js';
import { nextTurn } from '../../../shared/base/time/clock.js';
import { type ConnectionInfo, checkFunction, type Deps, timeoutSignal } from './deps.js';
import { errorLine, wireError } from './errors.js';
import { NAMESPACE, UNNAMED_PREFIX } from './limits.js';
import { functionName, uniqueIdOf } from './submissions.js';
import { hexBytes, latin1, nameInLine } from './text.js';

interface Command {
  /** Permission that the caller needs for at least one function. `deps.api` checks the individual functions. */
  readonly rule: Permission;
  run(deps: Deps, args: readonly string[], from: ConnectionInfo): string | Promise<string>;
}

/** One line of the text protocol. */
export interface TextRequest {
  /** True if the answer can be large. */
  readonly isList: boolean;
  readonly rule: Permission;
  /** Executes the command. Call it only after `rule` has passed. Never rejects. */
  answer(deps: Deps, from: ConnectionInfo): Promise<string>;
}

const OK = 'OK\r\n';
const UNFINISHED: readonly JobState[] = ['scheduled', 'queued', 'running'];
/** Number of queues that are formatted in one turn of the event loop. */
const QUEUES_PER_TURN = 1_000;
/** Number of jobs that are formatted in one turn of the event loop. Each takes a few microseconds. */
const JOBS_PER_TURN = 250;
/** Maximum number of jobs that the node examines for one page of results, ended jobs included. */
const JOBS_EXAMINED_MAX = 20_000;

/** Error lines that gearmand also sends. They contain no error code. */
const NO_FUNCTION = 'ERR function not found\r\n';
const STILL_USED = 'ERR there are still connected workers or executing clients\r\n';

/** Returns the error code of an answer, or null if the answer is not an error. */
export function errorOf(answer: string): string | null {
  if (!answer.startsWith('ERR ')) return null;
  if (answer === NO_FUNCTION) return 'NOT_FOUND';
  if (answer === STILL_USED) return 'WRONG_STATE';
  return answer.slice(4).split(/\s/, 1)[0]!;
}

/** The key is the name of the command in lower case, which may have several words. The longest matching name is used. */
export const COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ['version', { rule: 'connect', run: (deps) => `OK ${deps.api.version}\n` }],
  ['getpid', { rule: 'readCluster', run: () => `OK ${process.pid}\n` }],
  ['verbose', { rule: 'connect', run: () => 'OK NOTICE\n' }],
  ['status', { rule: 'readQueues', run: status }],
  ['prioritystatus', { rule: 'readQueues', run: priorityStatus }],
  ['workers', { rule: 'readWorkers', run: workers }],
  ['show jobs', { rule: 'readJobs', run: showJobs }],
  ['show unique jobs', { rule: 'readJobs', run: showUniqueJobs }],
  ['cancel job', { rule: 'cancel', run: cancelJob }],
  ['shutdown', { rule: 'administer', run: shutdown }],
  ['shutdown graceful', { rule: 'administer', run: shutdown }],
  ['maxqueue', { rule: 'operate', run: maxQueue }],
  ['create function', { rule: 'operate', run: createFunction }],
  ['drop function', { rule: 'operate', run: dropFunction }],
]);
const LISTS: ReadonlySet<string> = new Set(['readQueues', 'readWorkers', 'readJobs']);
/** Number of words in the longest key of `COMMANDS`. */
const WORDS_MAX = 3;

/** Parses one line of the text protocol. In the line and in the answer, each character stands for one byte. */
export function textRequest(line: string): TextRequest {
  const words = line.split(/[ \t]+/).filter((word) => word !== '');
  for (let count = Math.min(WORDS_MAX, words.length); count > 0; count--) {
    const command = COMMANDS.get(words.slice(0, count).join(' ').toLowerCase());
    if (command === undefined) continue;
    return {
      rule: command.rule,
      isList: LISTS.has(command.rule),
      async answer(deps, from) {
        try {
          return await command.run(deps, words.slice(count), from);
        } catch (error) {
          const { code, text } = wireError(error);
          return errorLine(code, text);
        }
      },
    };
  }
  return {
    rule: 'connect',
    isList: false,
    answer: async () => unknownCommand((words[0] ?? '').toLowerCase()),
  };
}

function unknownCommand(first: string): string {
  if (['cancel', 'create', 'drop'].includes(first))
    return errorLine('INVALID_ARGUMENTS', 'arguments are missing');
  if (first === 'show') return 'ERR UNKNOWN_SHOW_ARGUMENTS\r\n';
  return errorLine('UNKNOWN_COMMAND', 'Unknown server command');
}

/** Runs a linearizable read. Fails after `readWaitMs` without a leader. */
async function readState<T>(deps: Deps, ask: (read: ReadOptions) => Promise<T>): Promise<T> {
  const timeout = timeoutSignal(deps.clock, deps.limits.readWaitMs);
  try {
    return await ask({ consistency: 'linearizable', minRevision: 0, signal: timeout.signal });
  } finally {
    timeout.cancel();
  }
}

/** Runs a change. Fails after `submitWaitMs` without a leader. */
async function changeState(deps: Deps, ask: (call: CallOptions) => Promise<unknown>): Promise<void> {
  const timeout = timeoutSignal(deps.clock, deps.limits.submitWaitMs);
  try {
    await ask({ signal: timeout.signal });
  } finally {
    timeout.cancel();
  }
}

/** Builds one line for each queue, ordered by function. The queues are read page by page. */
function eachQueue(deps: Deps, lineOf: (queue: QueueView) => string): Promise<string> {
  return readState(deps, async (read) => {
    let out = '';
    let after: QueueName | null = null;
    let options = read;
    for (;;) {
      const page: QueuePage = await deps.api.listQueues(
        { namespace: NAMESPACE, after, pageSize: QUEUES_PER_TURN },
        options,
      );
      for (const queue of page.queues) out += lineOf(queue);
      if (page.next === null) return `${out}.\n`;
      after = page.next;
      // The first read has brought this node up to date, so the remaining pages are read locally.
      options = { ...read, consistency: 'eventual' };
      await nextTurn(deps.clock);
    }
  });
}

async function status(deps: Deps): Promise<string> {
  return eachQueue(deps, ({ function: fn, waiting, scheduled, running, workers: workerCount }) => {
    const total = waiting[0] + waiting[1] + waiting[2] + scheduled + running;
    return `${nameInLine(fn)}\t${total}\t${running}\t${workerCount}\n`;
  });
}

async function priorityStatus(deps: Deps): Promise<string> {
  return eachQueue(
    deps,
    ({ function: fn, waiting, workers: workerCount }) =>
      `${nameInLine(fn)}\t${waiting[0]}\t${waiting[1]}\t${waiting[2]}\t${workerCount}\n`,
  );
}

/**
 * Lists the connections of this node, then the workers of the other nodes and the gRPC workers. The caller sees its own
 * connection, and other workers with those functions for which it may list workers. Connections without a function are visible
 * only with the permission `readCluster`.
 */
async function workers(deps: Deps, _args: readonly string[], from: ConnectionInfo): Promise<string> {
  const { caller } = deps;
  const sessions = await readState(deps, (read) => deps.api.listSessions(NAMESPACE, read));
  let out = '';
  const seesAll = caller.may('readCluster');
  const isVisible = (fn: string): boolean => caller.may('readWorkers', { namespace: NAMESPACE, fn });
  const shown = new Set<number>();
  for (const { number, address, clientId, functions, session } of deps.connections()) {
    shown.add(session);
    const isComplete = seesAll || number === from.number;
    const names = Array.from(functions).filter((fn) => isComplete || isVisible(fn));
    if (isComplete || names.length > 0) out += workerLine(number, address, clientId, names);
  }
  for (const { id, node, name, state, functions } of sessions) {
    if (state !== 'attached' || shown.has(id)) continue;
    const clientId = name.startsWith(UNNAMED_PREFIX) ? '' : name;
    const names = functions.map((fn) => fn.name);
    out += workerLine(id, node, clientId, names);
  }
  return `${out}.\n`;
}

function workerLine(number: number, address: string, clientId: string, functions: readonly string[]): string {
  const names = functions.map((fn) => ` ${nameInLine(fn)}`).join('');
  // Spaces separate the columns, so an id must not contain any.
  const id = clientId === '' ? '-' : nameInLine(clientId).replace(/[ \t\r\n]+/g, '_');
  return `${number} ${latin1(address)} ${id} :${names}\n`;
}

/**
 * Calls `each` for the jobs that have not ended, oldest first, up to `showJobsMax`. The jobs are read page by page,
 * and the event loop runs other work after each page.
 */
async function eachJob(deps: Deps, each: (job: JobView) => void): Promise<void> {
  const pageAfter = (after: number, left: number, read: ReadOptions): ReturnType<Deps['api']['listJobs']> =>
    deps.api.listJobs(
      {
        namespace: NAMESPACE,
        function: '',
        states: UNFINISHED,
        uniqueKey: '',
        pageSize: Math.min(JOBS_PER_TURN, left),
        after,
        budget: JOBS_EXAMINED_MAX,
      },
      read,
    );
  let left = deps.limits.showJobsMax;
  let page = await readState(deps, (read) => pageAfter(0, left, read));
  for (;;) {
    for (const job of page.jobs) each(job);
    left -= page.jobs.length;
    if (page.next === 0 || left <= 0) return;
    await nextTurn(deps.clock);
    // The first read has brought this node up to date, so the remaining pages are read locally.
    page = await pageAfter(page.next, left, { consistency: 'eventual', minRevision: 0 });
  }
}

async function showJobs(deps: Deps): Promise<string> {
  let out = '';
  await eachJob(deps, (job) => {
    const retries = Math.max(0, job.attempt - (job.state === 'running' ? 1 : 0));
    const ignored = job.cancelRequested ? 1 : 0;
    // gearmand calls this column "queued". It marks the jobs of the persistent queue: all background jobs, also running ones.
    const background = job.foreground ? 0 : 1;
    out += `${gearmanHandle(deps.api.clusterName, job.seq)}\t${retries}\t${ignored}\t${background}\n`;
  });
  return `${out}.\n`;
}

async function showUniqueJobs(deps: Deps): Promise<string> {
  let out = '';
  await eachJob(deps, ({ uniqueKey }) => {
    if (uniqueKey === '') return;
    out += `${nameInLine(uniqueIdOf(uniqueKey))}\n`;
  });
  return `${out}.\n`;
}

async function cancelJob(deps: Deps, [handle]: readonly string[]): Promise<string> {
  if (handle === undefined) return errorLine('INVALID_ARGUMENTS', 'the handle is missing');
  const seq = seqOfHandle(deps.api.clusterName, handle);
  const job = seq === 0 ? null : await readState(deps, (read) => deps.api.findJob(NAMESPACE, { seq }, read));
  if (job !== null && UNFINISHED.includes(job.state)) {
    await changeState(deps, (call) =>
      deps.api.change(
        'cancelJob',
        { namespace: NAMESPACE, id: job.id, reason: 'cancelled by a Gearman client', graceMs: 0 },
        call,
      ),
    );
    return OK;
  }
  const schedule =
    seq === 0 ? null : await readState(deps, (read) => deps.api.findSchedule(NAMESPACE, seq, read));
  if (schedule === null) return 'ERR UNKNOWN_JOB\r\n';
  await changeState(deps, (call) =>
    deps.api.change('deleteSchedule', { namespace: NAMESPACE, id: schedule.id }, call),
  );
  return OK;
}

/** Returns the function name that is the only argument of a command, or the error line for invalid arguments. */
function functionArgument(args: readonly string[]): { readonly name: string } | { readonly refused: string } {
  if (args.length !== 1)
    return { refused: errorLine('INVALID_ARGUMENTS', 'expected exactly one function name') };
  // The lists show a name with control characters in its `hex:` form. That form is accepted here.
  const name = hexBytes(args[0]!) === null ? functionName(Buffer.from(args[0]!, 'latin1')) : args[0]!;
  return typeof name === 'string' ? { name } : { refused: errorLine('INVALID_ARGUMENTS', name.text) };
}

/**
 * Limits the unfinished jobs of a function. A single number is the limit for all priorities. Two or three numbers are the limits
 * for high, normal and low, in this order. A missing limit, 0 or a negative number means no limit.
 */
async function maxQueue(deps: Deps, [fn, ...numbers]: readonly string[]): Promise<string> {
  const named = functionArgument(fn === undefined ? [] : [fn]);
  if ('refused' in named) return named.refused;
  if (numbers.length > 3)
    return errorLine('INVALID_ARGUMENTS', 'expected at most three limits: high, normal and low');
  if (numbers.some((number) => !/^[+-]?\d{1,15}$/.test(number))) {
    return errorLine('INVALID_ARGUMENTS', 'a limit must be a whole number');
  }
  const limits = numbers.map((number) => Math.max(0, Number(number)));
  const [high = 0] = limits;
  const [normal, low] = limits.length === 1 ? [high, high] : [limits[1] ?? 0, limits[2] ?? 0];
  // The function need not exist, so the NOT_FOUND of `limitQueue` for an invisible function would mislead.
  await checkFunction(deps, 'operate', named.name);
  await changeState(deps, (call) =>
    deps.api.change(
      'setQueueLimits',
      { namespace: NAMESPACE, fn: named.name, jobsMax: [high, normal, low] },
      call,
    ),
  );
  return OK;
}

async function createFunction(deps: Deps, args: readonly string[]): Promise<string> {
  const named = functionArgument(args);
  if ('refused' in named) return named.refused;
  await changeState(deps, (call) =>
    deps.api.change('createQueue', { namespace: NAMESPACE, fn: named.name }, call),
  );
  return OK;
}

async function dropFunction(deps: Deps, args: readonly string[]): Promise<string> {
  const named = functionArgument(args);
  if ('refused' in named) return named.refused;
  try {
    await changeState(deps, (call) =>
      deps.api.change('dropQueue', { namespace: NAMESPACE, fn: named.name }, call),
    );
  } catch (error) {
    const code = error instanceof GearmeshError ? error.code : '';
    if (code === 'NOT_FOUND') return NO_FUNCTION;
    if (code === 'WRONG_STATE') return STILL_USED;
    throw error;
  }
  return OK;
}

function shutdown(deps: Deps): string {
  if (deps.shutdown === null)
    return errorLine(
      'NOT_ALLOWED',
      'the shutdown command is disabled; start the node with --gearman-shutdown',
    );
  deps.shutdown();
  return OK;
}
