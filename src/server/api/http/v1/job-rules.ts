/** The options of a submission that relate its job to other jobs. */

import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { withRules } from '../../../../shared/model/jobs/job-rules.js';
import {
  AFTER_FORMS,
  parseAfter,
  type RuleOptions,
  ruleProblem,
  rulesOf,
} from '../../../../shared/model/jobs/rule-options.js';
import { DELAY_MS_MAX, DURATION_MS_MAX, UNIQUE_KEY_BYTES_MAX } from '../../common/limits.js';
import type { Call } from './call.js';

export const RULE_OPTIONS = [
  'debounce',
  'debounce-max',
  'throttle',
  'unique-scope',
  'unique-replace',
  'unique-max-delay',
  'unique-window',
  'unique-from-end',
  'group',
  'after',
];

const HEADER = 'Idempotency-Key';

/** Returns the job with the rules of the request. If a rule is invalid, adds the violation to the options instead. */
export function withRulesOf(call: Call, spec: ProtoSpec): ProtoSpec {
  const { options, exchange } = call;
  const hasRules = RULE_OPTIONS.some((name) => options.has(name));
  const hasHeader = exchange.request.headers['idempotency-key'] !== undefined;
  if (!hasHeader && !hasRules) return spec;
  const readMs = (name: string, min: number, max: number): number | undefined =>
    options.has(name) ? options.readMs(name, min, max, 0) : undefined;
  const after = options.readEach('after', AFTER_FORMS, parseAfter);
  const rules: RuleOptions = {
    unique: spec.uniqueKey,
    debounce: readMs('debounce', 0, DELAY_MS_MAX),
    debounceMax: readMs('debounce-max', 1, DELAY_MS_MAX),
    throttle: readMs('throttle', 1, DURATION_MS_MAX),
    idempotencyKey: hasHeader ? readIdempotencyKey(call) : undefined,
    uniqueScope: options.readChoice('unique-scope', { live: 'live', waiting: 'waiting' } as const),
    uniqueReplace: options.readFlag('unique-replace'),
    uniqueMaxDelay: readMs('unique-max-delay', 1, DELAY_MS_MAX),
    uniqueWindow: readMs('unique-window', 1, DURATION_MS_MAX),
    uniqueFromEnd: options.readFlag('unique-from-end'),
    group: options.read('group'),
    after: after.length === 0 ? undefined : after,
    delay: spec.delay && options.duration('delay', spec.delay, 0, Infinity, 0),
    at: spec.runAt,
  };
  const problem = ruleProblem(rules, (name) => (name === 'idempotency-key' ? HEADER : name));
  if (options.isValid && problem !== null) options.add(...problem);
  return options.isValid ? withRules(spec, rulesOf(rules)) : spec;
}

/** Node.js decodes headers as Latin-1. The key is read as UTF-8, so that it equals the same text in the SDK. */
function readIdempotencyKey({ options, exchange }: Call): string {
  const [value = '', second] = exchange.request.headersDistinct['idempotency-key']!;
  const key = Buffer.from(value, 'latin1').toString();
  if (second !== undefined) options.add(HEADER, 'occurs more than once');
  else if (key === '') options.add(HEADER, 'has no value');
  else if (Buffer.from(key).toString('latin1') !== value) options.add(HEADER, 'is not UTF-8');
  return options.text(HEADER, key, UNIQUE_KEY_BYTES_MAX);
}
