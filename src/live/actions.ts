import type { CallOptions, NodeApi, ReadOptions } from '../node/contract/interface.js';
import { GearmeshError } from '../state/errors.js';
import { jobsAre, labelOf } from './phrases.js';
import { type Ask, type Done, LIMITS } from './protocol.js';
import { invalid } from './requests.js';

const LOCAL: ReadOptions = { consistency: 'eventual', minRevision: 0 };

/** What WRONG_STATE means for the actions on a job. */
const WRONG_STATES = {
  retry: 'the job has not failed, expired or been cancelled, or an unfinished job has its unique key',
  cancel: 'the job has already ended',
  delete: 'the job has not ended; cancel it first',
} as const;

/** Performs an action with the caller's own `NodeApi`, which checks and audits it. Resolves once the cluster has applied it. */
export async function perform(api: NodeApi, ask: Ask, call: CallOptions): Promise<Done> {
  switch (ask.do) {
    case 'payload':
    case 'result':
      return { text: '', part: await readPart(api, ask, call) };
    case 'retry':
    case 'cancel':
    case 'delete':
      return { text: await changeJob(api, ask, call).catch((error: unknown) => explain(error, ask)) };
    case 'transfer':
      return { text: `${(await api.transferLeadership(ask.to, call)).leader} is the leader.` };
    case 'pause':
    case 'resume':
    case 'purge':
    case 'drop':
      return { text: await changeFunction(api, ask, call) };
    default:
      return changeSchedule(api, ask, call);
  }
}

type JobAsk = Extract<Ask, { do: keyof typeof WRONG_STATES }>;

function explain(error: unknown, ask: JobAsk): never {
  if (!(error instanceof GearmeshError) || error.outcome === 'UNKNOWN') throw error;
  if (error.code === 'WRONG_STATE') throw new GearmeshError(error.code, { message: WRONG_STATES[ask.do] });
  if (error.code === 'NOT_FOUND')
    throw new GearmeshError(error.code, { message: `job ${ask.job} not found` });
  throw error;
}

async function changeJob(
  api: NodeApi,
  { do: action, namespace, job }: JobAsk,
  call: CallOptions,
): Promise<string> {
  if (action === 'retry')
    return api.change('retryJob', { namespace, id: job }, call).then(() => 'The job is queued again.');
  if (action === 'delete')
    return api.change('deleteJob', { namespace, id: job }, call).then(() => 'The job is deleted.');
  await api.change(
    'cancelJob',
    { namespace, id: job, reason: 'cancelled in the dashboard', graceMs: api.settings().cancelGraceMs },
    call,
  );
  const state = (await api.getJob(namespace, job, LOCAL).catch(() => null))?.state;
  if (state === 'running') return 'The worker was asked to stop the job.';
  return state === 'cancelled' ? 'The job is cancelled.' : 'The cancellation was accepted.';
}

async function changeFunction(
  api: NodeApi,
  ask: Extract<Ask, { function: string }>,
  call: CallOptions,
): Promise<string> {
  const { namespace, function: fn } = ask;
  // A pause would create an unknown function, whose name no edge has checked.
  await api.getQueue(namespace, fn, { ...LOCAL, ...call });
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

async function readPart(
  api: NodeApi,
  ask: Extract<Ask, { offset: number }>,
  call: CallOptions,
): Promise<NonNullable<Done['part']>> {
  const { offset } = ask;
  const job = await api.getJob(ask.namespace, ask.job, { ...LOCAL, ...call });
  const [inline, blob] = ask.do === 'payload' ? [job.payload, job.payloadBlob] : [job.result, job.resultBlob];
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
