import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { CONDITIONS_MAX, DEFAULT_SETTINGS } from '../../../../src/cluster/state/types.js';
import { specOf } from '../../../../src/sdk/client/submission/pipeline.js';
import { checkLimits } from '../../../../src/sdk/client/submission/row-limits.js';
import { Checker } from '../../../../src/server/api/common/checks/validate.js';
import { checkJobSpec } from '../../../../src/server/api/common/checks/validate-job.js';
import * as limits from '../../../../src/server/api/common/limits.js';

const upTo = (max: number) => fc.constantFrom(-1, 0, 0.5, 1, 2, max, max + 1);
const text = (max: number) =>
  fc.constantFrom('', 'a', 'a\n', '\x85', `ä${'a'.repeat(max - 2)}`, `ä${'a'.repeat(max - 1)}`);
/** Sets few fields, so that one invalid field rarely hides another. */
const few = (fields: Record<string, fc.Arbitrary<unknown>>) =>
  fc
    .subarray(Object.entries(fields), { minLength: 1, maxLength: 2 })
    .chain((entries) => fc.record(Object.fromEntries(entries)));
const name = text(limits.NAME_BYTES_MAX);
const [duration, delay] = [upTo(limits.DURATION_MS_MAX), upTo(limits.DELAY_MS_MAX)];
const time = fc.constantFrom(
  ...['0000-12-31', '0001-01-01', '9999-12-31', '+010000-01-01'].map((day) => new Date(day)),
);
const OPTIONS = few({
  function: name,
  key: name,
  contentType: name,
  groupId: name,
  uniqueKey: text(limits.UNIQUE_KEY_BYTES_MAX),
  metadata: fc.dictionary(name, text(limits.METADATA_BYTES_MAX - 1), { maxKeys: 1 }),
  traceparent: fc.constantFrom('x', '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'),
  runAt: time,
  startDeadline: time,
  delayMs: delay,
  runTimeoutMs: duration,
  resultRetentionMs: duration,
  after: fc
    .tuple(name, upTo(CONDITIONS_MAX))
    .map(([groupId, length]) => Array.from({ length }, () => ({ groupId }))),
  retry: few({
    maxAttempts: upTo(limits.ATTEMPTS_MAX),
    initialBackoffMs: duration,
    maxBackoffMs: duration,
    multiplier: upTo(limits.MULTIPLIER_MAX),
    jitter: upTo(1),
  }),
  unique: few({
    scope: fc.constant('waiting'),
    replace: fc.boolean(),
    fromEnd: fc.boolean(),
    maxDelayMs: delay,
    windowMs: duration,
  }),
});

it('rejects exactly the jobs that a node rejects under all settings', () => {
  const api = { u32: () => 0, newJobId: () => '' } as never;
  const settings = { ...DEFAULT_SETTINGS, initialBackoffMs: 1 };
  fc.assert(
    fc.property(OPTIONS, ({ function: fn = 'f', ...options }) => {
      let spec!: JobSpec;
      try {
        spec = specOf('', fn as string, '', { uniqueKey: 'u', ...options });
      } catch {
        fc.pre(false);
      }
      const check = expect(() => checkLimits(spec));
      if (checkJobSpec(new Checker(), api, settings, spec, false) === null) check.toThrow(RangeError);
      else check.not.toThrow();
    }),
    { seed: 1, numRuns: 5_000 },
  );
});
