import { createHash } from 'node:crypto';
import { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { ULID_BYTES, ulidFromBytes } from '../../../shared/common/ulid.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { type NewGroup, toNewGroup } from '../../../shared/model/groups/group-convert.js';
import type { GroupInfo, GroupOptions } from '../../../shared/model/groups/group-types.js';
import { converted, ONS } from '../../../shared/model/jobs/convert.js';
import {
  functionName,
  isDefinition,
  type JobDefinition,
  type PayloadAnd,
} from '../../../shared/model/jobs/definition.js';
import { eachCondition, requiredText, wireAfter } from '../../../shared/model/jobs/job-rules.js';
import { templateOf } from '../../../shared/model/jobs/prepare.js';
import { located, mapAll } from '../../../shared/model/jobs/schema.js';
import {
  CALL_OPTIONS,
  type Known,
  rejectUnknown,
  TEMPLATE_OPTIONS,
} from '../../../shared/model/known-options.js';
import { isStream, type PayloadInput } from '../../../shared/model/payload.js';
import type { JobRules, On } from '../../../shared/model/rule-types.js';
import type { CallOptions, JobOptions, SubmitResult } from '../../../shared/model/types.js';
import { createGroup, type Groups, type GroupsHost } from './groups.js';

export interface WorkflowOptions extends Pick<GroupOptions, 'failFast' | 'retentionMs'> {
  /**
   * Id of this run of the workflow, e.g. `nightly-2026-05-01`, and of its group. With it, another process can repeat `start`.
   * Default: the SDK generates one.
   */
  readonly id?: string;
}

/** A step of a workflow. */
export interface Step {
  readonly name: string;
  /** Id of the job, or for `map` of the nested group. Throws GearmeshError before `start` has resolved. */
  readonly id: string;
}

/** Condition on an earlier step. The default of `on` is `succeeded`. */
export type AfterStep = Step | { readonly step: Step; readonly on?: On };

/** Options of the jobs of a step. */
export interface StepOptions extends Omit<JobOptions, 'id' | 'uniqueKey' | keyof JobRules> {
  /** The jobs start when all these conditions are met. Default: at once. */
  readonly after?: AfterStep | readonly AfterStep[];
}

const { id: _id, uniqueKey: _uniqueKey, ...SHARED_OPTIONS } = TEMPLATE_OPTIONS;
const STEP_OPTIONS: Known<StepOptions> = {
  ...SHARED_OPTIONS,
  runAt: true,
  delayMs: true,
  startDeadline: true,
  after: true,
};
/** Number of jobs that are submitted before `start` waits for their answers. */
const BATCH_JOBS = 2_000;
/** Limits of the cluster, checked here so that `start` does not fail halfway. */
const GROUP_ID_BYTES_MAX = 255;
const CONDITIONS_MAX = 100;
/** The metadata `after` lets `ctx.inputs` reject a wrong name. A longer list is left out, because metadata has a limit. */
const AFTER_CHARS_MAX = 500;

interface WorkflowHost extends GroupsHost {
  readonly groups: Groups;
  submit(specs: readonly JobSpec[], options: CallOptions): Promise<(SubmitResult | GearmeshError)[]>;
}

interface Declared {
  readonly name: string;
  /** Id of the nested group; null for a single job. */
  readonly groupId: string | null;
  /** Jobs without their ids, group and conditions. */
  readonly specs: readonly JobSpec[];
  readonly after: readonly Condition[];
  /** For a `map` without payloads or of a result: the job that stands for its jobs until its conditions are met. */
  readonly template: JobSpec | null;
  /** `after`, if no empty map has a template. */
  readonly widest: readonly Condition[];
}

interface Condition {
  readonly step: Declared;
  readonly on: On;
}

/**
 * Jobs with dependencies, created as one group with `keep`. Declare the steps with `job` and `map`, then call `start`. Both throw
 * GearmeshError for invalid arguments. If an asynchronous schema rejects an input, `start` rejects and creates nothing.
 *
 * @example
 * const flow = client.workflow('nightly', { id: `nightly-${day}` });
 * const load = flow.job('load', 'load-csv', { day });
 * const parts = flow.map('part', 'crunch', regions, { after: load });
 * flow.job('merge', 'merge', {}, { after: parts });
 * await flow.start();
 */
export class Workflow {
  /** Id of the group. */
  readonly id: string;
  readonly #host: WorkflowHost;
  readonly #group: NewGroup;
  readonly #steps = new Map<Step, Declared>();
  readonly #names = new Set<string>();
  /** Answers of asynchronous schemas. */
  readonly #checks: Promise<unknown>[] = [];
  /** True after the first call of `start`. */
  #isFixed = false;
  /** Null until `start` has resolved. */
  #started: GroupInfo | null = null;

  /** Created by `client.workflow`. */
  constructor(host: WorkflowHost, name: string, options: WorkflowOptions) {
    this.#host = host;
    this.#group = converted(() => {
      rejectUnknown('options', options, { id: true, failFast: true, retentionMs: true });
      const id = 'id' in options ? options.id! : host.ids.next();
      return toNewGroup(id, { ...options, name: requiredText('name', name), keep: true });
    });
    this.id = this.#group.groupId;
  }

  /** Declares a step with one job. The job gets the metadata `step` and `after`. */
  job<Input = PayloadInput | undefined>(
    step: string,
    fn: string | JobDefinition<Input>,
    ...rest: PayloadAnd<Input, StepOptions>
  ): Step;
  job(step: string, fn: string | JobDefinition, payload?: unknown, options: StepOptions = {}): Step {
    return converted(() => this.#declare(step, null, fn, [payload], options));
  }

  /**
   * Declares a step with one job for each payload, in a nested group with the id `WORKFLOW/STEP`. The jobs get the metadata `step`,
   * `after` and `index`, which is the position of their payload.
   *
   * In place of the payloads, pass an earlier step of one job whose handler returns them as an array.
   */
  map<Input = PayloadInput>(
    step: string,
    fn: string | JobDefinition<Input>,
    payloads: Iterable<NoInfer<Input>> | Step,
    options: StepOptions = {},
  ): Step {
    return converted(() => {
      const source = this.#steps.get(payloads as Step);
      if (source?.groupId) throw new TypeError('payloads: expected a step of one job, not a map');
      const isList = typeof payloads === 'object' && payloads !== null && Symbol.iterator in payloads;
      if (source === undefined && (!isList || ArrayBuffer.isView(payloads)))
        throw new TypeError('payloads: expected a list, or a step of this workflow');
      const groupId = `${this.id}/${step}`;
      if (Buffer.byteLength(groupId) > GROUP_ID_BYTES_MAX || /\p{Cc}/u.test(groupId))
        throw new RangeError(
          'step: with the id of the workflow, expected up to 254 bytes without control characters',
        );
      return this.#declare(step, groupId, fn, isList ? [...payloads] : [], options, source);
    });
  }

  /**
   * Creates the group and its jobs, and closes it. Resolves with the group; `client.groups.wait` waits for its end. `timeoutMs`
   * applies to each call that this takes.
   *
   * After an error or a crash, call it again with the same id and steps: only the missing jobs are created. Several processes may
   * do so at once. Rejects with ID_REUSED if the id belongs to a different workflow, and with WRONG_STATE if its group was
   * abandoned, closed or cancelled before it had all its jobs.
   */
  async start(options: CallOptions = {}): Promise<GroupInfo> {
    converted(() => {
      rejectUnknown('options', options, CALL_OPTIONS);
      if (this.#steps.size === 0)
        throw new TypeError('the workflow has no steps: declare them with job or map');
    });
    this.#isFixed = true;
    if (this.#checks.length > 0) await Promise.all(this.#checks);
    const steps = [...this.#steps.values()];
    try {
      let group = await createGroup(
        this.#host,
        { ...this.#group, fingerprint: fingerprintOf(steps) },
        options,
      );
      if (group.state === 'open')
        group = await this.#fill(group, steps, options).catch((error: unknown) => {
          // The group and earlier jobs exist.
          throw error instanceof GearmeshError ? error.inDoubt() : error;
        });
      this.#requireComplete(group, steps);
      this.#started = group;
      return group;
    } catch (thrown) {
      const error = thrown as GearmeshError;
      if (error?.reason !== 'ID_REUSED') throw error;
      const message = `the id ${JSON.stringify(this.id)} belongs to a group with other steps, payloads or options: start it as before, or use another id`;
      throw new GearmeshError(error.code, error.reason, message, { outcome: error.outcome, cause: error });
    }
  }

  #declare(
    name: string,
    groupId: string | null,
    fn: string | JobDefinition,
    payloads: readonly unknown[],
    options: StepOptions,
    source?: Declared,
  ): Step {
    if (this.#isFixed) throw new TypeError('a step cannot be declared after start');
    if (this.#names.has(requiredText('step', name)))
      throw new TypeError(`step: the workflow already has a step ${JSON.stringify(name)}`);
    rejectUnknown('options', options, STEP_OPTIONS);
    const { after: _, ...jobOptions } = options;
    for (const key of groupId === null ? ['step', 'after'] : ['step', 'after', 'index'])
      if (options.metadata?.[key] !== undefined)
        throw new TypeError(`metadata.${key}: is set by the workflow`);
    if (!isDefinition(fn)) requiredText('function', fn);
    const after = 'after' in options ? this.#conditions(options.after!) : [];
    if (after.filter(({ on }) => on === 'undo').length > 1)
      throw new TypeError(
        'after: this undo would run only if all these steps fail: declare one undo for each step',
      );
    if (source !== undefined) after.unshift({ step: source, on: 'each' });
    const widest = conditionsOf(after, isEmpty);
    if (widest.length > CONDITIONS_MAX)
      throw new RangeError(`after: expected up to ${CONDITIONS_MAX} steps; use map for more jobs`);
    const names = [...new Set(widest.map(({ step }) => step.name))].join(', ');
    const own = { step: name, ...(names !== '' && names.length <= AFTER_CHARS_MAX && { after: names }) };
    const templates = mapAll(payloads, (payload, index) => {
      if (isStream(payload)) throw new TypeError('payload: expected a value, not a stream or a function');
      const metadata = { ...options.metadata, ...own, ...(groupId !== null && { index: `${index}` }) };
      const convert = () => templateOf(fn, payload, { ...jobOptions, metadata }, 'workflow');
      return groupId !== null && isDefinition(fn) ? located(`payloads[${index}]`, convert) : convert();
    });
    const specs = templates instanceof Promise ? this.#whenChecked(templates, payloads.length) : templates;
    const shared = { ...jobOptions, metadata: { ...options.metadata, ...own } };
    const needsTemplate = payloads.length === 0 && after.length > 0;
    const template = needsTemplate ? mapTemplate(source ? fn : functionName(fn), shared) : null;
    const declared = { name, groupId, specs, after, template, widest };
    const idOf = (): string => {
      if (this.#started !== null) return groupId ?? jobIdOf(this.#started, declared, 0);
      throw new GearmeshError(
        'FAILED_PRECONDITION',
        'WRONG_STATE',
        'a step has no id until start has resolved',
      );
    };
    const step = Object.defineProperty({ name }, 'id', { get: idOf }) as Step;
    this.#names.add(name);
    this.#steps.set(step, declared);
    return step;
  }

  /** Returns an array of the final length, which is filled when an asynchronous schema has accepted all inputs. */
  #whenChecked(templates: Promise<JobSpec[]>, count: number): JobSpec[] {
    const specs = new Array<JobSpec>(count);
    const check = templates.then((all) => Object.assign(specs, all));
    check.catch(() => {});
    this.#checks.push(check);
    return specs;
  }

  #conditions(after: AfterStep | readonly AfterStep[]): Condition[] {
    return eachCondition(after, (field, one): Condition => {
      const given = typeof one === 'object' && one !== null && 'step' in one ? one : { step: one };
      rejectUnknown(field, given, { step: true, on: ONS.filter((on) => on !== 'each') });
      const step = this.#steps.get(given.step);
      if (step === undefined)
        throw new TypeError(`${field}: expected a step of this workflow, or { step, on }`);
      return { step, on: given.on ?? 'succeeded' };
    });
  }

  /** Creates the steps in the order of their declaration, because a member of a group can wait only for what is older. */
  async #fill(group: GroupInfo, steps: readonly Declared[], options: CallOptions): Promise<GroupInfo> {
    // `#submit` checks each answer. A rejection that the client remembers can only be that of a concurrent `start`.
    const close = (id: string) => this.#host.groups.close(id, { ...options, ignoreRejected: true });
    const batch: JobSpec[] = [];
    const withoutTemplate = new Set<Declared>();
    const jobsOf = (step: Declared) => specsOf(group, step, (one) => withoutTemplate.has(one));
    for (const step of steps) {
      if (step.groupId === null) {
        batch.push(...jobsOf(step));
        continue;
      }
      await this.#submit(batch.splice(0), options);
      const wanted = toNewGroup(step.groupId, { name: step.name, parentId: this.id });
      let nested = await createGroup(this.#host, wanted, options);
      if (nested.state === 'open') {
        await this.#submit(jobsOf(step), options);
        nested = await close(nested.id);
      }
      this.#requireComplete(nested, [step]);
      // A stored workflow can have an empty map that was closed without a template.
      if (isEmpty(step) && nested.functions.length === 0) withoutTemplate.add(step);
    }
    await this.#submit(batch, options);
    return close(this.id);
  }

  /** Rejects with the first error, which names its step. */
  async #submit(specs: readonly JobSpec[], options: CallOptions): Promise<void> {
    for (let from = 0; from < specs.length; from += BATCH_JOBS) {
      const results = await this.#host.submit(specs.slice(from, from + BATCH_JOBS), options);
      for (const [i, cause] of results.entries()) {
        // The fingerprint matches, so a job with the same id differs only in what middleware has added.
        if (!(cause instanceof GearmeshError) || cause.reason === 'ID_REUSED') continue;
        const message = `step ${JSON.stringify(specs[from + i]!.metadata.step)}: ${cause.message}`;
        throw new GearmeshError(cause.code, cause.reason, message, { ...cause, cause });
      }
    }
  }

  /** Throws unless a group that is no longer open has the jobs of these steps. Handlers may have added more. */
  #requireComplete(group: GroupInfo, steps: readonly Declared[]): void {
    const hasTemplates = steps.every(
      (step) => step.template === null || isEmpty(step) || group.functions.includes(step.template.function),
    );
    if (
      !group.abandoned &&
      hasTemplates &&
      group.counts.jobs >= steps.reduce((sum, step) => sum + step.specs.length, 0)
    )
      return;
    const end = group.abandoned ? 'abandoned' : group.state === 'cancelled' ? 'cancelled' : 'closed';
    const message = `the workflow ${JSON.stringify(this.id)} was ${end} before its start was complete: use another id`;
    throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
  }
}

function isEmpty({ specs, after }: Declared): boolean {
  return specs.length === 0 && after[0]?.on !== 'each';
}

/** The worker checks the inputs of these jobs, because the client never has them. */
function mapTemplate(fn: string | JobDefinition, options: JobOptions): JobSpec {
  if (!isDefinition(fn)) return templateOf(fn, '', options, 'workflow') as JobSpec;
  for (const option of ['key', 'cost'] as const)
    if (fn[option] !== undefined && options[option] === undefined)
      throw new TypeError(
        `${option}: ${fn.name} computes it from an input that is not known yet: pass the option ${option}`,
      );
  return templateOf({ ...fn, input: undefined }, null, options, 'workflow') as JobSpec;
}

/** Removes duplicates. An empty map without a template ends at once, so its successor also waits for its predecessors. */
function conditionsOf(after: readonly Condition[], endsAtOnce: (step: Declared) => boolean): Condition[] {
  const all = after.flatMap(({ step, on }): Condition[] => {
    if (on === 'succeeded' && after[0]!.on === 'each' && after[0]!.step === step) return [];
    const inherited = endsAtOnce(step) && (on === 'succeeded' || on === 'ended') ? step.widest : [];
    return [{ step, on }, ...inherited.map((earlier) => (on === 'ended' ? { ...earlier, on } : earlier))];
  });
  return [...new Map(all.map((one) => [`${one.on} ${one.step.name}`, one])).values()];
}

function specsOf(group: GroupInfo, step: Declared, endsAtOnce: (step: Declared) => boolean): JobSpec[] {
  const groupId = step.groupId ?? group.id;
  const after = conditionsOf(step.after, endsAtOnce).map(({ step: earlier, on }) =>
    wireAfter(
      earlier.groupId === null ? { jobId: jobIdOf(group, earlier, 0) } : { groupId: earlier.groupId },
      on,
    ),
  );
  if (isEmpty(step)) after.push(wireAfter({ jobId: '' }, 'each'));
  return (step.template ? [step.template] : step.specs).map((spec, index) => ({
    ...spec,
    id: jobIdOf(group, step, index),
    groupId,
    after,
  }));
}

/**
 * Derives the id of a job. Its time is the creation of the group, which an open group with `keep` accepts at any age. Like
 * `fingerprintOf`, it must never change: a later version of the SDK may repeat a start.
 */
function jobIdOf(group: GroupInfo, step: Declared, index: number): string {
  const hash = createHash('sha256').update(JSON.stringify([group.namespace, group.id, step.name, index]));
  const bytes = hash.digest().subarray(0, ULID_BYTES);
  bytes.writeUIntBE(group.createdAt.getTime(), 0, 6);
  return ulidFromBytes(bytes);
}

/** Digest of the steps, without the trace context, which differs for each start. */
function fingerprintOf(steps: readonly Declared[]): string {
  const hash = createHash('sha256');
  for (const one of steps) {
    const { name, groupId, template, widest: after } = one;
    const specs = template === null || isEmpty(one) ? one.specs : [template];
    hash.update(JSON.stringify([name, groupId, specs.length, after.map(({ step, on }) => [step.name, on])]));
    for (const spec of specs) {
      const bytes = JobSpec.encode({ ...spec, traceparent: '' }).finish();
      hash.update(`${bytes.length}:`).update(bytes);
    }
  }
  return hash.digest('base64url').slice(0, 22);
}
