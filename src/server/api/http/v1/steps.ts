/** Durable steps and signals. */
import { EntryKind } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { StepRecord } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { SIGNAL_BYTES_MAX, START_BYTES_MAX, STEP_VALUE_BYTES_MAX } from '../../../../cluster/state/types.js';
import { fromEntry } from '../../../../shared/model/jobs/convert.js';
import { entryJson, signalJson } from '../../../../shared/model/json-shapes.js';
import {
  checkValue,
  recordStep,
  sendMessage,
  sendOrStart,
  signalJob,
  toJournal,
} from '../../common/calls/journal.js';
import { checkJobSpec } from '../../common/checks/validate-job.js';
import type { Call } from './call.js';
import { readInline, sendContent } from './content.js';
import { JOB_OPTIONS, wantedJob } from './job-fields.js';
import { RULE_OPTIONS } from './job-rules.js';
import { leasedJob, leaseHeaders, readToken } from './leases.js';
import { json, noContent, type Reply } from './responses.js';

export const STEP_KINDS = {
  run: EntryKind.RUN,
  sleep: EntryKind.SLEEP,
  wait: EntryKind.WAIT,
  call: EntryKind.CALL,
  receive: EntryKind.RECEIVE,
};

export async function getSteps(call: Call): Promise<Reply | null> {
  const valueId = call.options.read('value');
  const { journal = [], replay } = await leasedJob(call, readToken(call), 'linearizable');
  if (valueId !== undefined) {
    const entry = journal.find(({ blob }) => blob?.id === valueId);
    if (entry === undefined)
      throw new GearmeshError('NOT_FOUND', { message: 'no step of the job has this value_id' });
    return sendContent(call, { bytes: entry.value, blob: entry.blob! }, 'application/json', {});
  }
  return json(200, {
    round: replay?.round ?? 0,
    journal: toJournal(journal, true).entries.map((entry) => entryJson(fromEntry(entry), true)),
  });
}

export async function addStep(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const record = {
    kind: options.readChoice('kind', STEP_KINDS) ?? EntryKind.RUN,
    name: options.read('name') ?? '',
    duration: options.readDuration('duration'),
    timeout: options.readDuration('timeout'),
    cleansUp: options.readChoice('clean-up', { true: true, false: false }),
    signals: [...options.readAll('signal')],
    errorCode: options.read('error') ?? '',
    errorMessage: options.read('message') ?? '',
    leaseToken: readToken(call),
    value: await readInline(call, STEP_VALUE_BYTES_MAX, 'the value of a step'),
  };
  await leasedJob(call, record.leaseToken, 'eventual');
  const { entry } = await exchange.step((step) => recordStep(api, options, record, step, true));
  const headers = leaseHeaders(call, record.leaseToken);
  return entry === undefined ? noContent(headers) : json(200, entryJson(fromEntry(entry), true), headers);
}

export async function restartJob(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const round = options.read('round') ?? '';
  if (!/^\d{1,9}$/.test(round)) options.add('round', 'must be the round of the journal');
  const leaseToken = readToken(call);
  const payload = await readInline(call, STEP_VALUE_BYTES_MAX, 'the payload of a restart');
  const { contentType } = await leasedJob(call, leaseToken, 'eventual');
  const record = StepRecord.create({ leaseToken, round: Number(round), restart: { payload, contentType } });
  await exchange.step((step) => recordStep(api, options, record, step));
  return noContent(leaseHeaders(call, leaseToken));
}

/** `by`: what the path names. */
export function signal(
  by: 'jobId' | 'function',
  what: 'signal' | 'message' = 'signal',
): (call: Call) => Promise<Reply> {
  return async (call) => {
    const { exchange, api, options, namespace, target } = call;
    const uniqueKey = options.read('unique') ?? '';
    if (by === 'function' && uniqueKey === '') options.add('unique', 'is required');
    const name = options.read('name') ?? '';
    const id = options.read('id') ?? '';
    const value = await readInline(
      call,
      what === 'signal' ? SIGNAL_BYTES_MAX : STEP_VALUE_BYTES_MAX,
      `the value of a ${what}`,
    );
    const request = { namespace, jobId: '', function: '', [by]: target, uniqueKey, name, value };
    const result = await exchange.step((step) =>
      what === 'signal'
        ? signalJob(api, options, request, step)
        : sendMessage(api, options, { message: request, id }, step),
    );
    return json(200, signalJson(result));
  };
}

const PER_JOB_OPTIONS = ['delay', 'at', 'start-before', ...RULE_OPTIONS];
/** `id` is that of the message. */
export const START_OPTIONS = [
  'name',
  'input',
  ...JOB_OPTIONS.filter((one) => !PER_JOB_OPTIONS.includes(one)),
];

export async function sendOrStartJob(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace } = call;
  const input = options.read('input');
  const payload = checkValue(options, Buffer.from(input ?? ''), START_BYTES_MAX, 'input');
  const wanted = {
    ...wantedJob(call),
    id: '',
    payload,
    contentType: input === undefined ? '' : 'application/json',
  };
  if (wanted.uniqueKey === '') options.add('unique', 'is required');
  const job = checkJobSpec(options, api, api.settings(), wanted, false);
  const value = await readInline(call, STEP_VALUE_BYTES_MAX, 'the value of a message');
  const request = { namespace, name: options.read('name') ?? '', value, id: options.read('id') ?? '' };
  const { message, started } = await exchange.step((step) => sendOrStart(api, options, request, job, step));
  return json(200, { ...signalJson(message!), started });
}
