import type { JsonObject } from '@bufbuild/protobuf';
import type { GrpcCaller } from './grpc-caller.js';

const TRACE_ID = '5ec2e75ec2e75ec2e75ec2e75ec2e75e';

/** Returns the names of the markers in a text, also of those in base64. */
export function markersIn(text: string): string[] {
  const decoded = (text.match(/[\w+/]{8,}/g) ?? []).map((word) => Buffer.from(word, 'base64').toString());
  const all = [text.replaceAll(TRACE_ID, 'SECRET-trace'), ...decoded].join(' ');
  return [...new Set(all.match(/(?<=SECRET-)[a-z]+/g))].sort();
}

export interface MarkedJobs {
  /** The names of all markers that are stored. */
  readonly markers: readonly string[];
  /** One job of each kind. Its function has the name of the kind. */
  readonly jobs: Readonly<Record<'failed' | 'running' | 'done' | 'large' | 'cancelled', string>>;
  readonly scheduleId: string;
  readonly groupId: string;
}

/** Stores jobs, a group and a schedule with a marker `SECRET-name` in each field that an application fills. */
export async function storeMarkedJobs(admin: GrpcCaller): Promise<MarkedJobs> {
  const markers = new Set(['trace']);
  const text = (name: string): string => {
    markers.add(name);
    return `SECRET-${name}`;
  };
  const bytes = (name: string): string => btoa(JSON.stringify(text(name)));
  const groupId = text('groupid');
  await admin.call('GroupService/CreateGroup', { groupId, name: text('groupname') });
  const spec = (fn: string): JsonObject => ({
    function: fn,
    payload: bytes('payload'),
    contentType: `text/${text('type')}`,
    metadata: { [text('metaname')]: text('metavalue'), class: text('class') },
    key: text('key'),
    uniqueKey: text('unique'),
    traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01`,
    retry: { maxAttempts: 1 },
  });
  const submit = async (job: JsonObject): Promise<string> =>
    (await admin.call<{ jobId: string }>('JobService/SubmitJob', { job })).jobId;
  const start = async (job: JsonObject): Promise<{ jobId: string; leaseToken: string }> => {
    const jobId = await submit(job);
    const poll = { workerName: 'w', functions: [job.function!], steps: true, leaseDuration: '600s' };
    const leased = await admin.call<{ assignments: [{ leaseToken: string }] }>(
      'WorkerService/LeaseJobs',
      poll,
    );
    return { jobId, leaseToken: leased.assignments[0].leaseToken };
  };
  const upload = async (name: string): Promise<JsonObject> => {
    const { stream, first } = admin.open('PayloadService/UploadPayload', { data: bytes(name) });
    stream.end();
    return (await first)!.blob as JsonObject;
  };

  // So many failures make the function a problem, whose text quotes the error.
  const error = {
    code: text('code'),
    message: text('error'),
    details: bytes('details'),
    stack: text('stack'),
  };
  let failed = '';
  for (let i = 0; i < 12; i++) {
    const lease = await start(spec('failed'));
    await admin.call('WorkerService/AppendLog', { leaseToken: lease.leaseToken, text: text('oldlog') });
    await admin.call('WorkerService/FailJob', { ...lease, error });
    failed = lease.jobId;
  }
  await admin.call('JobService/RetryJob', { jobId: failed });
  const poll = { workerName: 'w', functions: ['failed'] };
  const again = await admin.call<{ assignments: [{ leaseToken: string }] }>('WorkerService/LeaseJobs', poll);
  await admin.call('WorkerService/FailJob', {
    jobId: failed,
    leaseToken: again.assignments[0].leaseToken,
    error,
  });

  const { jobId: running, leaseToken } = await start({ ...spec('running'), groupId });
  const checkpoint = { value: bytes('checkpoint'), contentType: `text/${text('checkpointtype')}` };
  await admin.call('WorkerService/SaveCheckpoint', { leaseToken, checkpoint });
  await admin.call('WorkerService/AppendLog', { leaseToken, text: text('log') });
  await admin.call('WorkerService/ReportProgress', {
    leaseToken,
    progress: { numerator: 1, message: text('progress') },
  });
  const step = { leaseToken, kind: 'ENTRY_KIND_RUN' };
  await admin.call('WorkerService/RecordSteps', {
    steps: [
      { ...step, name: text('step'), value: bytes('stepvalue') },
      { ...step, name: 'failed', errorCode: text('stepcode'), errorMessage: text('steperror') },
    ],
  });
  await admin.call('JobService/SignalJob', {
    jobId: running,
    name: text('signal'),
    value: bytes('signalvalue'),
  });
  const message = { jobId: running, name: text('message'), value: bytes('messagevalue') };
  await admin.call('JobService/SendMessage', { message });
  await admin.call('QueueService/SetKeyLimits', { function: 'running', key: text('limitedkey'), weight: 2 });

  const done = await start(spec('done'));
  const result = { result: bytes('result'), resultContentType: `text/${text('resulttype')}` };
  await admin.call('WorkerService/CompleteJob', { ...done, ...result });
  const large = await start({ function: 'large', payloadBlob: await upload('payloadfile') });
  await admin.call('WorkerService/CompleteJob', { ...large, resultBlob: await upload('resultfile') });
  const cancelled = await submit({ ...spec('cancelled'), after: [{ groupId }] });
  await admin.call('JobService/CancelJob', { jobId: cancelled, reason: text('reason') });
  const { scheduleId } = await admin.call<{ scheduleId: string }>('ScheduleService/CreateSchedule', {
    timing: { cron: '@yearly' },
    job: { ...spec('scheduled'), payload: bytes('schedule') },
  });
  const jobs = { failed, running, done: done.jobId, large: large.jobId, cancelled };
  return { markers: [...markers].sort(), jobs, scheduleId, groupId };
}
