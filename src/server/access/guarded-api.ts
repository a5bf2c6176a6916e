import type {
  CallOptions,
  NodeApi,
  QueueReading,
  ReadOptions,
} from '../../cluster/node/contract/interface.js';
import type { Guard } from './guard.js';
import { guardedBackup } from './guarded-backup.js';
import { createBlob, readBlob } from './guarded-blobs.js';
import { change } from './guarded-change.js';
import { guardedFlow } from './guarded-flow.js';
import { getGroup, listGroups, listInputs } from './guarded-groups.js';
import {
  changeJobs,
  findJob,
  getJob,
  listEnds,
  listJobs,
  listSchedules,
  onlyReadable,
  readable,
  submit,
} from './guarded-jobs.js';
import { extendLeases, leaseJobs, settle } from './guarded-leases.js';
import { listQueues, QueueReadings, visibleSessions } from './guarded-queues.js';
import { attachSession, openSession } from './guarded-session.js';
import { watchJob } from './guarded-watch.js';
import { notFound } from './refusals.js';

/** The methods of `NodeApi` that `GuardedApi` does not have itself. A new method needs a rule to compile. */
type Method = Exclude<keyof NodeApi, keyof GuardedApi>;
type Rules = {
  readonly [M in Method]: (guard: Guard, ...values: Parameters<NodeApi[M]>) => ReturnType<NodeApi[M]>;
};

const RULES: Rules = {
  // Methods without a check. The edges need them to validate requests and to clean up.
  wallMs: ({ node }) => node.wallMs(),
  settings: ({ node }) => node.settings(),
  featureLevel: ({ node }) => node.featureLevel(),
  newJobId: ({ node }) => node.newJobId(),
  u32: ({ node }) => node.u32(),
  leaseStatus: ({ node }, token) => node.leaseStatus(token),
  stopWaiting: ({ node }, seq) => node.stopWaiting(seq),

  // Each operation has its permission in `OPERATIONS`.
  change,

  // Jobs and queues.
  submit,
  getJob,
  findJob,
  listEnds,
  listJobs,
  changeJobs,
  listFailures: (guard, namespace, fn, read) =>
    guard.read(
      'readJobs',
      read,
      () => guard.node.listFailures(namespace, fn, read),
      (groups) => onlyReadable(guard, groups),
    ),
  watchJob,
  getGroup,
  listGroups,
  listInputs,
  createBlob,
  readBlob,
  listQueues,
  getQueue: (guard, namespace, fn, read) =>
    guard.read(
      'readQueues',
      read,
      () => guard.node.getQueue(namespace, fn, read),
      (queue) => {
        const shown = readable(guard, 'readQueues', queue, notFound('function', fn));
        const isHidden = shown.stuckWorkers && !guard.judge.effective.allows('readWorkers', namespace, fn);
        return isHidden ? { ...shown, stuckWorkers: [] } : shown;
      },
    ),

  // Workers.
  listSessions: (guard, namespace, read) =>
    guard.read(
      'readWorkers',
      read,
      () => guard.node.listSessions(namespace, read),
      (sessions) => visibleSessions(guard, sessions),
    ),
  openSession,
  attachSession,
  leaseJobs,
  extendLeases,
  settle,
  reportProgress: (guard, token, numerator, denominator, message, call) =>
    useLease(guard, token, call, () =>
      guard.node.reportProgress(token, numerator, denominator, message, call),
    ),
  sendData: (guard, token, first, chunks, call) =>
    useLease(guard, token, call, () => guard.node.sendData(token, first, chunks, call)),
  wakeWorkers({ judge, node }, fn) {
    if (judge.effective.somewhere('work')) node.wakeWorkers(fn);
  },
  onWakeWorkers({ judge, node }, listener) {
    judge.enforce(judge.check('administer'));
    node.onWakeWorkers(listener);
  },

  // Schedules.
  getSchedule: (guard, namespace, id, read) =>
    guard.read(
      'readJobs',
      read,
      () => guard.node.getSchedule(namespace, id, read),
      (schedule) => readable(guard, 'readJobs', schedule, notFound('schedule', id)),
    ),
  findSchedule: (guard, namespace, seq, read) =>
    guard.read(
      'readJobs',
      read,
      () => guard.node.findSchedule(namespace, seq, read),
      (schedule) => onlyReadable(guard, [schedule])[0] ?? null,
    ),
  listSchedules,
  previewSchedule: (guard, query, call) =>
    guard.read('readJobs', call, () => guard.node.previewSchedule(query, call)),

  // The cluster.
  cluster: (guard, read) => guard.read('readCluster', read, () => guard.node.cluster(read)),
  readSettings: (guard, read) => guard.read('readCluster', read, () => guard.node.readSettings(read)),
  transferLeadership: (guard, to, call) =>
    administer(guard, call, (audited) => guard.node.transferLeadership(to, audited)),
  raiseLevel: (guard, call) => administer(guard, call, (audited) => guard.node.raiseLevel(audited)),
  changeMembers: (guard, change, call, progress) =>
    administer(guard, call, (audited) =>
      guard.activities.during(
        () => guard.judge.check('administer'),
        audited,
        (abortable) => guard.node.changeMembers(change, abortable, progress),
      ),
    ),
  // A cluster that needs a recovery has no leader, so the grants in the local replica decide.
  async recoverNode(guard, name, confirm, call) {
    await guard.admit('administer', call);
    return guard.node.recoverNode(name, confirm, { ...call, actor: guard.judge.actor });
  },
};

function administer<T>(
  guard: Guard,
  call: CallOptions,
  act: (audited: CallOptions) => Promise<T>,
): Promise<T> {
  return guard.audited(() => guard.judge.check('administer'), call, act);
}

function useLease<T>(guard: Guard, token: number, call: CallOptions, act: () => Promise<T>): Promise<T> {
  return guard.change(() => guard.judge.checkLease(token), call, act);
}

/** Each connection has its own instance, so the rules are on the prototype and take no memory per connection. */
class GuardedApi {
  static {
    for (const [name, rule] of Object.entries(RULES) as [
      Method,
      (guard: Guard, ...values: unknown[]) => unknown,
    ][]) {
      Object.defineProperty(GuardedApi.prototype, name, {
        value(this: GuardedApi, ...values: unknown[]): unknown {
          return rule(this.#guard, ...values);
        },
      });
    }
  }

  readonly name: string;
  readonly clusterName: string;
  readonly version: string;
  readonly #guard: Guard;
  #readings: QueueReadings | null = null;

  constructor(guard: Guard) {
    this.#guard = guard;
    this.name = guard.node.name;
    this.clusterName = guard.node.clusterName;
    this.version = guard.node.version;
  }

  get clusterId(): string {
    return this.#guard.node.clusterId;
  }

  get phase(): NodeApi['phase'] {
    return this.#guard.node.phase;
  }

  get sickness(): string {
    return this.#guard.node.sickness;
  }

  get reportsFitness(): boolean {
    return this.#guard.node.reportsFitness;
  }

  get crowding(): NodeApi['crowding'] {
    return this.#guard.node.crowding;
  }

  get isFit(): boolean {
    return this.#guard.node.isFit;
  }

  get diskSpace(): NodeApi['diskSpace'] {
    return this.#guard.node.diskSpace;
  }

  get flow(): NodeApi['flow'] {
    return guardedFlow(this.#guard);
  }

  get backup(): NodeApi['backup'] {
    return guardedBackup(this.#guard);
  }

  get access(): NodeApi['access'] {
    const guard = this.#guard;
    const { access } = guard.node;
    return {
      listTokens: (read) => guard.read('manageAccess', read, () => access.listTokens(read)),
      listGrants: (principal, read) =>
        guard.read('manageAccess', read, () => access.listGrants(principal, read)),
      listSetUps: (read) => guard.read('administer', read, () => access.listSetUps(read)),
      listAudit: (after, count, read) =>
        guard.read('manageAccess', read, () => access.listAudit(after, count, read)),
    };
  }

  readQueues(read: ReadOptions): Promise<QueueReading> {
    return this.#queueReadings().current(read);
  }

  nextQueueReading(number: number, call: CallOptions): Promise<QueueReading> {
    return this.#queueReadings().after(number, call);
  }

  #queueReadings(): QueueReadings {
    this.#readings ??= new QueueReadings(this.#guard);
    return this.#readings;
  }
}

/** Returns the node as one caller sees it. */
export function guardedApi(guard: Guard): NodeApi {
  return new GuardedApi(guard) as GuardedApi & Pick<NodeApi, Method>;
}
