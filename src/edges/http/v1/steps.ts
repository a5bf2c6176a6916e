/** Durable steps and signals. */
import { EntryKind } from '../../../../proto/gen/gearmesh/v1/common.js';
import { fromEntry } from '../../../client/jobs/convert.js';
import { entryJson, signalJson } from '../../../client/json-shapes.js';
import { JOURNAL_BYTES_MAX, SIGNAL_BYTES_MAX } from '../../../state/types.js';
import { recordStep, signalJob, toJournal } from '../../grpc/services/journal.js';
import type { Call } from './call.js';
import { readInline } from './content.js';
import { leasedJob, readToken } from './leases.js';
import { json, noContent, type Reply } from './responses.js';

const KINDS = { run: EntryKind.RUN, sleep: EntryKind.SLEEP, wait: EntryKind.WAIT, call: EntryKind.CALL };

export async function getSteps(call: Call): Promise<Reply> {
  const { journal = [] } = await leasedJob(call, readToken(call), 'linearizable');
  return json(200, {
    journal: toJournal(journal, true).entries.map((entry) => entryJson(fromEntry(entry), true)),
  });
}

export async function addStep(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const record = {
    kind: options.readChoice('kind', KINDS) ?? EntryKind.RUN,
    name: options.read('name') ?? '',
    duration: options.readDuration('duration'),
    signals: [...options.readAll('signal')],
    errorCode: options.read('error') ?? '',
    errorMessage: options.read('message') ?? '',
    leaseToken: readToken(call),
    value: await readInline(call, JOURNAL_BYTES_MAX, 'the value of a step'),
  };
  await leasedJob(call, record.leaseToken, 'eventual');
  const entry = await exchange.step((step) => recordStep(api, options, record, step));
  return entry === undefined ? noContent() : json(200, entryJson(fromEntry(entry), true));
}

/** `by`: what the path names. */
export function signal(by: 'jobId' | 'function'): (call: Call) => Promise<Reply> {
  return async (call) => {
    const { exchange, api, options, namespace, target } = call;
    const uniqueKey = options.read('unique') ?? '';
    if (by === 'function' && uniqueKey === '') options.add('unique', 'is required');
    const name = options.read('name') ?? '';
    options.throwIfInvalid();
    const value = await readInline(call, SIGNAL_BYTES_MAX, 'the value of a signal');
    const request = { namespace, jobId: '', function: '', [by]: target, uniqueKey, name, value };
    return json(200, signalJson(await exchange.step((step) => signalJob(api, options, request, step))));
  };
}
