/** The JSON in requests and responses. The tests of the HTTP API fail for a field of a response that is missing here. */

import { GROUP_STATES } from '../../../../../cluster/state/types.js';
import { SCHEDULE_KEYS } from '../../../../schedule-file/declaration.js';
import { JOB_STATES } from '../filter.js';
import { JOB_OPTIONS, PRIORITIES } from '../job-fields.js';
import { OUTCOME_KEYS } from '../outcomes.js';
import { optionOf } from './parameters.js';
import {
  all,
  base64,
  choice,
  decimal,
  flag,
  list,
  map,
  object,
  orNull,
  ref,
  type Schema,
  text,
  time,
  whole,
} from './schema.js';

const state = ref('JobState');
const error = orNull(ref('JobError'));
const next = { ...orNull(text), description: 'The option `page` of the next call; null at the end.' };
const content = (name: string) => ({ [name]: text, [`${name}_base64`]: base64 });
const backoff = {
  ...all(orNull(whole), 'initial_backoff_ms max_backoff_ms'),
  ...all(orNull(decimal), 'multiplier jitter'),
};
const limit = all(whole, 'running starts per_ms');
const delivery = { ...all(text, 'job_id step revision'), duplicate: flag };

/** The file of `schedules apply` also accepts a text for each number and flag. */
const SCHEDULE_VALUES: Readonly<Record<string, Schema>> = {
  ...all(flag, 'paused at-most-once'),
  ...all(whole, 'attempts'),
  ...all(decimal, 'backoff-multiplier backoff-jitter'),
  'catch-up': { type: ['integer', 'string'] },
  payload: {},
  meta: map(text),
};

export const SHAPES = {
  Error: object(
    {
      reason: { ...text, description: 'See docs/reference/errors.md.' },
      message: text,
      outcome: { ...text, description: 'NOT_APPLIED, or UNKNOWN if the call may have been applied.' },
      fields: list(object(all(text, 'field description'))),
    },
    {
      id: { ...text, description: 'The job or group that the call may have created.' },
      cursor: { ...text, description: 'Continues the feed without the missed ends.' },
      missed: orNull(whole),
    },
  ),
  Change: object({ revision: text }),
  JobState: choice(...Object.keys(JOB_STATES)),
  JobError: object(all(text, 'code message'), { ...content('details'), stack: text }),
  Submitted: object({ ...all(text, 'id disposition revision'), state }),
  SubmittedJobs: object({ jobs: list(ref('Submitted')) }),
  FailedRun: object({ id: text, state, error }),
  Attempt: object(
    { number: whole, ...all(text, 'worker node'), ...all(orNull(time), 'started_at ended_at'), error },
    { log: text },
  ),
  Condition: object(all(text, 'job_id group_id on state')),
  Step: object(
    {
      ...all(text, 'kind name state signal group_id'),
      error,
      signals: list(text),
      ...all(orNull(time), 'started_at due_at ended_at'),
    },
    all(text, 'value value_id'),
  ),
  Journal: object({ round: whole, journal: list(ref('Step')) }),
  Job: object(
    {
      ...all(text, 'id namespace function revision gearman_handle key unique_key traceparent'),
      state,
      priority: choice(...Object.keys(PRIORITIES)),
      metadata: map(text),
      ...all(text, 'schedule_id group_id cancel_reason error_signature content_type result_content_type'),
      ...all(flag, 'foreground at_most_once cancel_requested unacknowledged'),
      ...all(whole, 'attempt snoozes data_count payload_size result_size'),
      ...all(orNull(whole), 'max_attempts run_timeout_ms result_retention_ms lease_token'),
      ...all(
        orNull(time),
        'created_at due_at started_at finished_at nominal_at start_deadline lease_ends_at',
      ),
      retry: object(backoff),
      after: list(ref('Condition')),
      held: orNull(
        object({ ...all(text, 'reason blocked_by'), ...all(whole, 'used max per_ms'), until: orNull(time) }),
      ),
      place: orNull(object({ ...all(whole, 'ahead other_keys'), exact: flag, other_functions: list(text) })),
      progress: orNull(object({ ...all(whole, 'numerator denominator'), message: text })),
      error,
      ...all(list(ref('Attempt')), 'attempts earlier_attempts'),
      journal: list(ref('Step')),
      checkpoint: orNull(object({ content_type: text }, content('value'))),
    },
    { ...content('payload'), ...content('result'), ...all(text, 'payload_sha256 result_sha256 log') },
  ),
  JobPage: object({ jobs: list(ref('Job')), next }),
  EndPage: object({
    ends: list(object({ job: ref('Job'), cursor: text })),
    cursor: text,
    more: flag,
    missed: whole,
  }),
  Failures: object({
    groups: list(
      object({
        ...all(text, 'function error_signature example_job_id'),
        ...all(whole, 'jobs unacknowledged'),
        ...all(orNull(time), 'first_at last_at'),
        error: ref('JobError'),
      }),
    ),
    omitted: whole,
  }),
  BulkChange: object({ ...all(whole, 'changed skipped'), ...all(text, 'as_of revision'), next }),
  Delivery: object(delivery),
  DeliveryOrStart: object({ ...delivery, started: flag }),
  Group: object({
    ...all(text, 'id namespace name parent_id revision'),
    state: choice(...GROUP_STATES),
    counts: object(all(whole, 'jobs live succeeded failed skipped not_needed coalesced')),
    functions: list(text),
    ...all(flag, 'keep fail_fast abandoned'),
    ...all(whole, 'retrying idle_timeout_ms'),
    retention_ms: orNull(whole),
    ...all(orNull(time), 'created_at finished_at'),
    steps: list(
      object({
        ...all(text, 'name job_id error_code error_message'),
        state: orNull(state),
        group: orNull(ref('Group')),
        after: list(ref('Condition')),
      }),
    ),
  }),
  GroupPage: object({ groups: list(ref('Group')), next }),
  Input: object(
    {
      ...all(text, 'job_id function step group_id result_content_type'),
      state,
      metadata: map(text),
      error,
      result_size: whole,
    },
    content('result'),
  ),
  InputPage: object({ inputs: list(ref('Input')), next }),
  Defaults: object({
    ...backoff,
    ...all(orNull(whole), 'max_attempts retry_for_ms run_timeout_ms retention_ms failed_retention_ms'),
    at_most_once: flag,
    on_failure: orNull(text),
  }),
  Queue: object({
    ...all(text, 'namespace function'),
    ...all(flag, 'paused paused_by_restore'),
    ...all(object(all(whole, 'high normal low')), 'waiting jobs_max'),
    ...all(whole, 'scheduled in_backoff running workers credits held keys unacknowledged'),
    kept: object(all(whole, 'succeeded failed cancelled expired')),
    oldest_waiting_since: orNull(time),
    demand: orNull(whole),
    flow: object({ ...all(object(limit), 'all per_key'), ...all(flag, 'ordered stop_after_failure') }),
    shared_limit: orNull(
      object({
        name: text,
        ...limit,
        ...all(whole, 'cost default_cost'),
        used: object(all(whole, 'running starts cost')),
        paused_until: orNull(time),
      }),
    ),
    defaults: ref('Defaults'),
    declared_defaults: orNull(ref('Defaults')),
    result_eviction: orNull(object({ kept_for_ms: whole, cause: text })),
    totals: object({
      ...all(whole, 'submitted coalesced started succeeded failed_attempts failed retried'),
      ...all(whole, 'cancelled expired leases_lost failed_evicted'),
    }),
  }),
  Demand: object({ demand: whole }),
  AppliedSchedules: object({
    ...all(text, 'set revision'),
    dry_run: flag,
    ...all(list(text), 'created changed removed unchanged'),
    ids: map(text),
  }),
  NewJobs: list({
    type: 'object',
    properties: {
      ...content('payload'),
      content_type: text,
      ...Object.fromEntries(
        JOB_OPTIONS.filter((name) => name !== 'meta.NAME').map((name) => [
          name,
          optionOf('submit', name).schema,
        ]),
      ),
    },
    patternProperties: { '^meta\\.': text },
    additionalProperties: true,
  }),
  NewOutcome: object(
    { id: text, lease: whole, kind: choice(...Object.keys(OUTCOME_KEYS)) },
    {
      ...content('result'),
      ...all(text, 'content_type code message stack reason'),
      ...Object.fromEntries(
        ['retry', 'after', 'pause-key', 'pause-limit', 'cost', 'step'].map((name) => [
          name,
          optionOf('snoozeJob', name).schema,
        ]),
      ),
    },
  ),
  NewOutcomes: list(ref('NewOutcome')),
  OutcomeAnswer: object({ accepted: flag, error: orNull(ref('Error')) }),
  LeasedJob: object(
    {
      ...all(text, 'id function key group_id schedule_id traceparent content_type'),
      ...all(whole, 'lease_token attempt max_attempts snoozes payload_size'),
      ...all(orNull(whole), 'remaining_ms run_timeout_ms'),
      ...all(orNull(time), 'lease_ends_at nominal_at'),
      ...all(flag, 'cancel_requested has_checkpoint'),
      metadata: map(text),
    },
    {
      ...content('payload'),
      payload: {
        ...text,
        description: 'Without this field and `payload_base64`, read the payload with getPayload.',
      },
    },
  ),
  ReportedOutcomes: object({ outcomes: list(ref('OutcomeAnswer')), jobs: list(ref('LeasedJob')) }),
  ScheduleSet: object({
    set: text,
    schedules: list({
      type: 'object',
      description: 'See docs/using/schedules-as-code.md.',
      properties: Object.fromEntries(SCHEDULE_KEYS.map((key) => [key, SCHEDULE_VALUES[key] ?? text])),
      required: ['name', 'function'],
    }),
  }),
} satisfies Record<string, Schema>;
