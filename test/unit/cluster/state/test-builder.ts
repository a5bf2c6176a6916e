import * as access from '../../../../src/cluster/state/commands/access.js';
import * as cluster from '../../../../src/cluster/state/commands/cluster.js';
import type { Command, FieldsOf } from '../../../../src/cluster/state/commands/declare.js';
import * as flow from '../../../../src/cluster/state/commands/flow.js';
import * as jobs from '../../../../src/cluster/state/commands/jobs.js';
import * as leases from '../../../../src/cluster/state/commands/leases.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import * as queues from '../../../../src/cluster/state/commands/queues.js';
import { scheduleAct } from '../../../../src/cluster/state/commands/schedule-act.js';
import { scheduleApply } from '../../../../src/cluster/state/commands/schedule-apply.js';
import { scheduleDelete } from '../../../../src/cluster/state/commands/schedule-delete.js';
import { creationOf, scheduleSet, updateOf } from '../../../../src/cluster/state/commands/schedule-set.js';
import * as sessions from '../../../../src/cluster/state/commands/sessions.js';
import { setZone } from '../../../../src/cluster/state/commands/zone.js';
import { createBatchBuilder } from '../../../../src/cluster/state/encoding/batch-builder.js';
import type { BatchBuilder } from '../../../../src/cluster/state/interface.js';
import type { ScheduleRequest } from '../../../../src/cluster/state/schedules/types.js';
import type { FlowChange, FunctionSpec, JobState, KeyChange } from '../../../../src/cluster/state/types.js';

export type ScheduleAction =
  | { kind: 'pause' | 'resume' | 'trigger' }
  | { kind: 'backfill'; startWall: number; endWall: number };

/** Short forms of commands that many tests use. Any other command is added with `command.encode(builder)`. */
const SHORT_FORMS = {
  credit: (session: number, epoch: number, total: number) => sessions.credit({ session, epoch, total }),
  acks: (session: number, epoch: number, tokens: readonly number[]) =>
    leases.acks({ session, epoch, tokens }),
  progress: (
    session: number,
    epoch: number,
    token: number,
    numerator: number,
    denominator: number,
    message: string,
  ) => leases.progress({ session, epoch, token, numerator, denominator, message }),
  sessionOpen: (fields: Omit<FieldsOf<typeof sessions.sessionOpen>, 'reserves'> & { reserves?: boolean }) =>
    sessions.sessionOpen({ ...fields, reserves: fields.reserves ?? false }),
  sessionAttach: (session: number, secretDigest: Uint8Array, held: readonly number[]) =>
    sessions.sessionAttach({ session, secretDigest, held }),
  sessionDetach: (session: number, epoch: number) => sessions.sessionDetach({ session, epoch }),
  sessionClose: (session: number, epoch: number) => sessions.sessionClose({ session, epoch }),
  sessionFunctions: (session: number, epoch: number, functions: readonly FunctionSpec[]) =>
    sessions.sessionFunctions({ session, epoch, functions }),
  leaseRequest: ({ bytesMax = 0, ...poll }: FieldsOf<typeof leases.leaseRequest> & { bytesMax?: number }) =>
    bytesMax === 0 ? leases.leaseRequest(poll) : leases.leaseWithin({ ...poll, bytesMax }),
  leaseStop: (session: number) => leases.leaseStop({ session }),
  leaseExtend: (tokens: readonly number[], durationMs: number) => leases.leaseExtend({ tokens, durationMs }),
  start: (tokens: readonly number[]) => leases.startReserved({ tokens }),
  cancel: (namespace: string, id: string, reason: string, graceMs: number) =>
    jobs.cancel({ namespace, id, reason, graceMs }),
  retry: (namespace: string, id: string) => jobs.retry({ namespace, id }),
  delete: (namespace: string, id: string) => jobs.deleteJob({ namespace, id }),
  waiters: (changes: ReadonlyMap<number, number>) =>
    jobs.waiters(Array.from(changes, ([seq, change]) => ({ seq, change }))),
  pause: (namespace: string, fn: string, paused: boolean) => pause({ namespace, fn, paused }),
  purge: (namespace: string, fn: string, states: readonly JobState[]) =>
    queues.purge({ namespace, fn, states }),
  queueLimits: (namespace: string, fn: string, jobsMax: readonly [number, number, number]) =>
    queues.queueLimits({ namespace, fn, jobsMax }),
  queueCreate: (namespace: string, fn: string) => queues.queueCreate({ namespace, fn }),
  queueDrop: (namespace: string, fn: string) => queues.queueDrop({ namespace, fn }),
  dropUnused: (most: number) => queues.dropUnused({ most }),
  queueFlow: (namespace: string, fn: string, change: FlowChange) => flow.queueFlow({ namespace, fn, change }),
  keyFlow: (namespace: string, fn: string, key: string, change: KeyChange) =>
    flow.keyFlow({ namespace, fn, key, change }),
  settings: cluster.changeSettings,
  level: (level: number) => cluster.raiseLevel({ level }),
  nodeDown: (incarnation: number) => cluster.nodeDown({ incarnation }),
  nodeStalled: (incarnation: number, stalled: boolean) => cluster.nodeStalled({ incarnation, stalled }),
  actor: access.actor,
  access: access.access,
  scheduleApply,
  scheduleCreate: creationOf,
  scheduleUpdate: (...update: Parameters<typeof updateOf>) => scheduleSet(updateOf(...update)),
  scheduleAct: (request: ScheduleRequest, action: ScheduleAction) => scheduleAct({ ...request, ...action }),
  scheduleDelete: (namespace: string, id: string) => scheduleDelete({ namespace, id }),
  zone: setZone,
};

export type TestBuilder = BatchBuilder & {
  readonly [Name in keyof typeof SHORT_FORMS]: (...values: Parameters<(typeof SHORT_FORMS)[Name]>) => number;
};

/** A `BatchBuilder` with a method for each short form. */
export function createTestBuilder(...options: Parameters<typeof createBatchBuilder>): TestBuilder {
  const builder = createBatchBuilder(...options);
  const forms = Object.entries(SHORT_FORMS) as [string, (...values: unknown[]) => Command][];
  const methods = forms.map(([name, form]) => [
    name,
    (...values: unknown[]) => form(...values).encode(builder),
  ]);
  return Object.assign(builder, Object.fromEntries(methods));
}
