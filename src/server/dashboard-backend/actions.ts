import type { CallOptions, NodeApi, ReadOptions } from '../../cluster/node/contract/interface.js';
import { deliverMessage } from '../../cluster/node/operations/step-values.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import {
  type BlobRef,
  type JobView,
  NUMERIC_DEFAULTS,
  type PriorityRank,
} from '../../cluster/state/types.js';
import { jobsAre, labelOf } from '../../shared/base/text/phrases.js';
import type { Clock } from '../../shared/base/time/clock.js';
import { changeMany } from './bulk-actions.js';
import { signalText } from './journal-text.js';
import { type Ask, type Done, LIMITS } from './protocol.js';
import { invalid } from './requests.js';
import { type FunctionAction, PRIORITIES } from './view-types.js';
import { sentence } from './views/holds.js';

const LOCAL: ReadOptions = { consistency: 'eventual', minRevision: 0 };

/** Performs an action with the caller's own `NodeApi`, which checks and audits it. Resolves once the cluster has applied it. */
export async function perform(api: NodeApi, clock: Clock, ask: Ask, call: CallOptions): Promise<Done> {
  switch (ask.do) {
    case 'payload':
    case 'result':
    case 'checkpoint':
    case 'step':
    case 'stack':
    case 'log':
      return { text: '', part: await readPart(api, ask, call) };
    case 'retry':
    case 'cancel':
    case 'delete':
    case 'acknowledge':
    case 'run-now':
    case 'update':
    case 'update-payload':
    case 'signal':
      return { text: await changeJob(api, ask, call) };
    case 'end-backoff':
    case 'retry-failures':
    case 'acknowledge-failures':
    case 'delete-failures':
      return { text: '', bulk: await changeMany(api, clock, ask, call) };
    case 'retry-members':
      // A bulk change would accept a group that is deleted, or that the caller cannot see.
      await api.getGroup(ask.namespace, ask.group, { ...LOCAL, ...call });
      return { text: '', bulk: await changeMany(api, clock, ask, call) };
    case 'wind-down-group':
    case 'cancel-group': {
      const request = { namespace: ask.namespace, id: ask.group, reach: null };
      const { group } = await api.change(
        ask.do === 'cancel-group' ? 'cancelGroup' : 'windDownGroup',
        request,
        call,
      );
      return { text: `The group is ${group.state === 'cancelled' ? '' : 'being '}cancelled.` };
    }
    case 'drain-worker':
      await api.change('drainWorker', { namespace: ask.namespace, name: ask.name }, call);
      return { text: `${ask.name} gets no further jobs.` };
    case 'resume-worker':
      await api.change('resumeWorker', { namespace: ask.namespace, name: ask.name }, call);
      return { text: `The drain of ${ask.name} has ended.` };
    case 'transfer':
      return { text: `${(await api.transferLeadership(ask.to, call)).leader} is the leader.` };
    case 'pause':
    case 'resume':
    case 'purge':
    case 'drop':
    case 'defaults':
      return { text: await changeFunction(api, ask, call) };
    default:
      return changeSchedule(api, ask, call);
  }
}

type JobAsk = Exclude<Extract<Ask, { job: string }>, PartAsk>;

async function changeJob(api: NodeApi, ask: JobAsk, call: CallOptions): Promise<string> {
  const { namespace, job: id } = ask;
  const job = { namespace, id };
  const unchanged = { ...job, ifRevision: 0, priority: undefined, runAtWall: undefined, delayMs: undefined };
  switch (ask.do) {
    case 'retry':
      await api.change('retryJob', job, call);
      return (await stateOf(api, ask)) === 'scheduled' ? 'The job waits again.' : 'The job is queued again.';
    case 'delete':
      await api.change('deleteJob', job, call);
      return 'The job is deleted.';
    case 'acknowledge':
      await api.change('acknowledgeJob', job, call);
      return 'The failure is acknowledged.';
    case 'run-now':
      await api.change('updateJob', { ...unchanged, delayMs: 0 }, call);
      return 'The job is queued.';
    case 'update': {
      const priority = ask.priority && (PRIORITIES.indexOf(ask.priority) as PriorityRank);
      await api.change(
        'updateJob',
        { ...unchanged, ifRevision: ask.revision, priority, runAtWall: ask.runAt },
        call,
      );
      return 'The job is changed.';
    }
    case 'signal': {
      const { namespace, job: id, name, text } = ask;
      const sent = { namespace, id, fn: '', uniqueKey: '', name, value: Buffer.from(text) };
      const { journal = [] } = await api.getJob(namespace, id, { ...LOCAL, ...call });
      const isMessage = journal.findLast(({ signals }) => signals.includes(name))?.kind === 'receive';
      const { step, value } = await (isMessage
        ? deliverMessage(api, sent, '', call)
        : api.change('signalJob', sent, call));
      return sentence(signalText({ step, duplicate: value === 0 }, isMessage ? 'message' : 'signal'));
    }
    case 'update-payload': {
      const payload = { value: Buffer.from(ask.text), contentType: undefined };
      await api.change('updatePayload', { ...unchanged, ifRevision: ask.revision, payload }, call);
      return 'The payload is replaced.';
    }
    case 'cancel':
      return cancel(api, ask, call);
  }
}

async function stateOf(api: NodeApi, { namespace, job }: Omit<JobAsk, 'do'>): Promise<string | undefined> {
  return (await api.getJob(namespace, job, LOCAL).catch(() => null))?.state;
}

async function cancel(api: NodeApi, { namespace, job }: JobAsk, call: CallOptions): Promise<string> {
  await api.change(
    'cancelJob',
    { namespace, id: job, reason: 'cancelled in the dashboard', graceMs: api.settings().cancelGraceMs },
    call,
  );
  const state = await stateOf(api, { namespace, job });
  if (state === 'running') return 'The worker was asked to stop the job.';
  return state === 'cancelled' ? 'The job is cancelled.' : 'The cancellation was accepted.';
}

async function changeFunction(
  api: NodeApi,
  ask: Extract<Ask, { do: FunctionAction | 'defaults' }>,
  call: CallOptions,
): Promise<string> {
  const { namespace, function: fn } = ask;
  // A pause would create an unknown function, whose name no edge has checked.
  await api.getQueue(namespace, fn, { ...LOCAL, ...call });
  if (ask.do === 'defaults') {
    const defaults = Object.fromEntries(NUMERIC_DEFAULTS.map((name) => [name, ask[name] ?? undefined]));
    const clear = NUMERIC_DEFAULTS.filter((name) => ask[name] === null);
    await api.change('setQueueDefaults', { namespace, fn, defaults, clear }, call).catch((error: unknown) => {
      // Only the state machine has both backoffs. All other values are valid.
      const isConflict = error instanceof GearmeshError && error.code === 'INVALID_FIELD';
      throw isConflict ? invalid('longest backoff', 'at least the first backoff') : error;
    });
    return `The defaults of ${labelOf(ask)} are changed.`;
  }
  if (ask.do === 'drop')
    return api.change('dropQueue', { namespace, fn }, call).then(() => `${labelOf(ask)} is dropped.`);
  if (ask.do === 'purge') {
    const { value } = await api.change(
      'purgeQueue',
      { namespace, fn, states: ['queued', 'scheduled'] },
      call,
    );
    return `${jobsAre(value)} being purged from ${labelOf(ask)}.`;
  }
  await api.change(ask.do === 'pause' ? 'pauseQueue' : 'resumeQueue', { namespace, fn }, call);
  return `${labelOf(ask)} is ${ask.do}d.`;
}

async function changeSchedule(
  api: NodeApi,
  ask: Extract<Ask, { schedule: string }>,
  call: CallOptions,
): Promise<Done> {
  const request = { namespace: ask.namespace, id: ask.schedule, requestId: api.newJobId() };
  if (ask.do === 'trigger-schedule') {
    const { jobId, disposition } = await api.change('triggerSchedule', request, call);
    const joined = 'No job was created, because an unfinished job has the same unique key.';
    return { text: disposition === 'coalesced' ? joined : 'The schedule has created a job.', job: jobId };
  }
  if (ask.do === 'delete-schedule')
    await api.change('deleteSchedule', { namespace: request.namespace, id: request.id }, call);
  else await api.change(ask.do === 'pause-schedule' ? 'pauseSchedule' : 'resumeSchedule', request, call);
  return { text: `The schedule is ${ask.do.replace('-schedule', 'd')}.` };
}

type PartAsk = Extract<Ask, { offset: number }>;

/** The content is absent if the job no longer has it. */
function contentOf(job: JobView, ask: PartAsk): [inline: Uint8Array | undefined, blob: BlobRef | null] {
  if (ask.do === 'payload') return [job.payload, job.payloadBlob];
  if (ask.do === 'result') return [job.result, job.resultBlob];
  if (ask.do === 'checkpoint') return [job.checkpoint?.value, null];
  if (ask.do === 'step') {
    const entry = job.journal?.[ask.position!];
    return entry?.startedWall === ask.startedAt ? [entry?.value, entry?.blob ?? null] : [undefined, null];
  }
  const owner =
    ask.attempt === undefined
      ? job
      : [...(job.earlierAttempts ?? []), ...job.attempts].find(
          ({ number, startedWall }) => number === ask.attempt && startedWall === ask.startedAt,
        );
  return [ask.do === 'log' ? owner?.log : owner?.error?.stack, null];
}

async function readPart(api: NodeApi, ask: PartAsk, call: CallOptions): Promise<NonNullable<Done['part']>> {
  const { offset } = ask;
  const job = await api.getJob(ask.namespace, ask.job, { ...LOCAL, ...call });
  const [inline, blob] = contentOf(job, ask);
  if (inline === undefined)
    throw new GearmeshError('NOT_FOUND', { message: `the ${ask.do} is no longer stored` });
  const size = blob?.size ?? inline.length;
  if (offset > size) throw invalid('offset', `at most ${size}, the size of the ${ask.do}`);
  const part = Buffer.alloc(Math.min(size - offset, LIMITS.partBytes));
  if (blob === null) {
    part.set(inline.subarray(offset, offset + part.length));
  } else {
    let filled = 0;
    for await (const chunk of api.readBlob(blob, offset, call)) {
      part.set(chunk.subarray(0, part.length - filled), filled);
      filled += chunk.length;
      if (filled >= part.length) break;
    }
  }
  const end = offset + part.length;
  return { base64: part.toString('base64'), size, next: end < size ? end : null };
}
