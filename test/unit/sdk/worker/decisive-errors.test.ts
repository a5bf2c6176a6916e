import { createRequire } from 'node:module';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, it } from 'vitest';
import * as own from '../../../../src/sdk/worker/errors.js';
import { readThrown } from '../../../../src/sdk/worker/thrown.js';
import { ROOT } from '../../../support/root.js';

it('the errors of a minified second copy keep their meaning, also in a subclass', () => {
  const entryPoints = [join(ROOT, 'src/sdk/worker/errors.ts')];
  const { outputFiles } = buildSync({
    entryPoints,
    bundle: true,
    minify: true,
    platform: 'node',
    write: false,
  });
  const copy = { exports: {} as typeof own };
  new Function('module', 'require', outputFiles[0]!.text)(copy, createRequire(import.meta.url));
  const { NonRetryableError, ReleaseJob, RetryAfter, Snooze } = copy.exports;
  class Declined extends NonRetryableError {
    override name = 'Declined';
  }
  const errors = [new Declined('no'), new RetryAfter(5), new Snooze(6), new ReleaseJob()];
  expect(errors.map(readThrown)).toMatchObject([
    { retryable: false },
    { type: 'failed', retryAfterMs: 5 },
    { type: 'snoozed', retryAfterMs: 6 },
    { type: 'released' },
  ]);
  for (const error of errors) expect(() => own.throwIfOutcome(error)).toThrow();
});

it('the outermost error decides, and among equals the one that prevents a retry', () => {
  const cause = new own.NonRetryableError('stolen', { code: 'CARD' });
  expect(readThrown(new own.RetryAfter(5, '', { cause }))).toMatchObject({ retryable: true });
  expect(readThrown(new AggregateError([new own.Snooze(1), cause]))).toMatchObject({
    type: 'failed',
    retryable: false,
    code: 'CARD',
    message: 'stolen',
  });
});
