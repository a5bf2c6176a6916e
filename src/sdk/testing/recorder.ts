import { JobState } from '../../../proto/gen/gearmesh/v1/common.js';
import {
  type CreateGroupRequest,
  Group,
  GroupServiceService,
  GroupState,
} from '../../../proto/gen/gearmesh/v1/group.js';
import { JobEvent, JobEventKind, type JobSpec } from '../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, closedError, GearmeshError } from '../../shared/model/errors.js';
import { toTimestamp } from '../../shared/model/jobs/convert.js';
import type { PayloadStream } from '../../shared/model/payload.js';
import type { CallOptions, SubmitResult } from '../../shared/model/types.js';
import type { StandIn } from '../client/client.js';
import { toRead } from '../client/connection/reads.js';
import { toBytesOrSource } from '../client/payloads/source.js';
import type { ForegroundJob } from '../client/submission/pending-jobs.js';
import { Run } from '../client/submission/run.js';
import type { RunHost, RunStart } from '../client/submission/run-types.js';
import type { Handler } from '../worker/types.js';
import { attempt } from './attempt.js';

/** Takes the place of the cluster for a `RecordingClient`. It accepts every job, and keeps groups only to count their members. */
export class Recorder implements StandIn {
  readonly jobs: JobSpec[] = [];
  readonly handlers = new Map<string, Handler>();
  readonly #namespace: string;
  readonly #groups = new Map<string, Group>();
  readonly #runs = new Set<Run<unknown>>();
  #closed = false;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  clear(): void {
    this.jobs.length = 0;
    this.#groups.clear();
  }

  async submit(spec: JobSpec, stream: PayloadStream | null, options: CallOptions): Promise<SubmitResult> {
    const job = stream === null ? spec : await withStream(spec, stream);
    return (await this.submitSpecs([job], options))[0]!;
  }

  async submitSpecs(specs: readonly JobSpec[], { signal }: CallOptions): Promise<SubmitResult[]> {
    if (this.#closed) throw closedError('NOT_APPLIED');
    if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
    return specs.map((spec) => this.#record(spec));
  }

  inserted(spec: JobSpec): void {
    this.#record(spec);
  }

  run(job: Omit<RunStart, 'read' | 'call'>, { signal }: CallOptions): Run<unknown> {
    // A run whose job is answered at once, with its result in the event, uses no other part of its host.
    const host: Pick<RunHost, 'submit' | 'cancel' | 'ended'> = {
      submit: (pending, stream) => void this.#answer(pending, stream).catch((error) => pending.fail(error)),
      cancel: () => Promise.reject(unsupported('CancelJob')),
      ended: (ended) => this.#runs.delete(ended as Run<unknown>),
    };
    const run = new Run<unknown>(host as RunHost, {
      ...job,
      read: toRead({}),
      call: { timeoutMs: Infinity, signal },
    });
    this.#runs.add(run);
    return run;
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const run of [...this.#runs]) run.close();
  }

  call(path: string, request: unknown): unknown {
    const { createGroup, closeGroup } = GroupServiceService;
    if (path !== createGroup.path && path !== closeGroup.path) throw unsupported(path.split('/').at(-1)!);
    const wanted = request as CreateGroupRequest;
    const { groupId: id } = wanted;
    const createdAt = toTimestamp('createdAt', new Date());
    const group =
      this.#groups.get(id) ??
      Group.fromPartial({
        ...wanted,
        id,
        namespace: this.#namespace,
        state: GroupState.OPEN,
        createdAt,
        counts: {},
      });
    this.#groups.set(id, group);
    if (path === closeGroup.path) group.state = GroupState.CLOSED;
    return structuredClone(group);
  }

  #record(spec: JobSpec): SubmitResult {
    // The template of a map without payloads never becomes a job.
    if (spec.after.every(({ jobId, groupId }) => jobId + groupId !== '')) this.jobs.push(spec);
    for (
      let group = this.#groups.get(spec.groupId);
      group !== undefined;
      group = this.#groups.get(group.parentId)
    ) {
      group.counts!.jobs++;
      if (!group.functions.includes(spec.function)) group.functions.push(spec.function);
    }
    const waits = spec.delay !== undefined || spec.runAt !== undefined || spec.after.length > 0;
    return { jobId: spec.id, disposition: 'created', state: waits ? 'scheduled' : 'queued', revision: '' };
  }

  async #answer(job: ForegroundJob, stream: PayloadStream | null): Promise<void> {
    const spec = stream === null ? job.spec : await withStream(job.spec, stream);
    const accepted = this.#record(spec);
    const handler = this.handlers.get(spec.function);
    if (handler === undefined) {
      const message = `a RecordingClient has no result for '${spec.function}': pass a handler to its method handle`;
      throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
    }
    job.succeed(accepted);
    const emit = (event: Partial<JobEvent>): void =>
      job.follower.event(JobEvent.fromPartial({ jobId: spec.id, attempt: 1, ...event }));
    emit({ kind: JobEventKind.ACCEPTED, state: JobState.QUEUED, attempt: 0 });
    emit({ kind: JobEventKind.STARTED, state: JobState.RUNNING });
    const { sent, report } = await attempt(spec, this.#namespace, handler, { maxAttempts: 1 });
    for (const progress of report.progress) emit({ kind: JobEventKind.PROGRESS, progress });
    emit({ kind: JobEventKind.DATA, data: [...report.data] });
    const { result, resultContentType, error, dataCount } = sent;
    const state = report.outcome === 'succeeded' ? JobState.SUCCEEDED : JobState.FAILED;
    emit({ kind: JobEventKind.ENDED, state, result, resultContentType, error, dataCount });
  }
}

export function unsupported(call: string): GearmeshError {
  const message = `a RecordingClient cannot answer ${call}: use startNode, or replace the method in the test`;
  return new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
}

async function withStream(spec: JobSpec, stream: PayloadStream): Promise<JobSpec> {
  return { ...spec, payload: (await toBytesOrSource(stream, Infinity, {})) as Uint8Array };
}
