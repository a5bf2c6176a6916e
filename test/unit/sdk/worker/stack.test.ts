/** Goal: the stack of a failed attempt locates its cause, is bounded, and is equal for equal failures. */
import { runInNewContext } from 'node:vm';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { FailurePrinter } from '../../../../src/sdk/worker/failure-printer.js';
import { readThrown } from '../../../../src/sdk/worker/thrown.js';

const stackOf = (thrown: unknown): string => readThrown(thrown).stack;
/** The lines that are not frames. */
const heads = (thrown: unknown): string[] =>
  stackOf(thrown)
    .split('\n')
    .filter((line) => !line.startsWith('    at '));

describe('the stack', () => {
  test('names each cause and member with its address, and no other field', () => {
    const refused = (address: string): Error =>
      Object.assign(new Error('refused'), { code: 'ECONNREFUSED', address, port: 25, password: 'secret' });
    const cause = new AggregateError([refused('::1'), refused('127.0.0.1'), 'a text'], '');
    expect(heads(new TypeError('fetch failed', { cause }))).toEqual([
      'Caused by: AggregateError',
      'Error 1 of 3: Error: refused (code: ECONNREFUSED, address: ::1, port: 25)',
      'Error 2 of 3: Error: refused (code: ECONNREFUSED, address: 127.0.0.1, port: 25)',
      'Error 3 of 3: a text',
    ]);
  });

  test('has a head only for what code and message do not contain', () => {
    class SmtpError extends Error {}
    expect(heads(new RangeError('x'))).toEqual([]);
    expect(heads(Object.assign(new SmtpError('x'), { status: 421 }))).toEqual(['SmtpError (status: 421)']);
    expect(heads(Object.assign(new TypeError('no /a'), { code: 'E', path: '/a' }))).toEqual(['TypeError']);
  });

  test('does not depend on the message, even if that contains frames', () => {
    const stacks = ['user 1', '', 'user 2\n    at other (a.js:1:1)'].map((text) => stackOf(new Error(text)));
    expect(stacks[0]).toMatch(/^ {4}at .*stack\.test\.ts/);
    expect(new Set(stacks).size).toBe(1);
  });

  test('is kept for an error of another realm, and in the format of another language', () => {
    expect(stackOf(runInNewContext('(function far() { return new Error("x"); })()'))).toContain('at far');
    const stack = 'Traceback:\n  File "a.py"\nKeyError: x';
    expect(stackOf(Object.assign(new Error('x'), { stack }))).toBe(stack);
  });

  test('survives cycles, endless chains and values that throw', () => {
    const cycle = new Error('a');
    cycle.cause = new Error('b', { cause: cycle });
    expect(heads(cycle)).toEqual(['Caused by: Error: b', 'Caused by: [Error shown above]']);
    const endless = (): object => Object.defineProperty({ message: 'm' }, 'cause', { get: endless });
    expect(heads(endless()).at(-1)).toBe('Caused by: [further errors cut]');
    const { proxy, revoke } = Proxy.revocable([], {});
    revoke();
    expect(heads(Object.assign(new Error('x', { cause: proxy }), { errors: proxy }))).toHaveLength(1);
    for (const thrown of [undefined, null, 7, 'text', Symbol('s'), proxy]) expect(stackOf(thrown)).toBe('');
  });

  test('is cut in the middle, and contains a message that is too long for its own field', () => {
    const stack = stackOf(new Error(`first ${'ü'.repeat(50_000)}`, { cause: new Error('the root') }));
    expect(Buffer.byteLength(stack)).toBeLessThanOrEqual(16_384);
    expect(stack).toMatch(/^first ü+ \[\d+ bytes cut\] ü+\n.*Caused by: Error: the root/s);
  });
});

test('ten failures are printed in a period, as plain text, followed by the number of the others', () => {
  vi.useFakeTimers();
  const printed: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((text) => printed.push(text));
  onTestFinished(() => {
    vi.useRealTimers();
    spy.mockRestore();
  });
  const printer = new FailurePrinter('w');
  const error = new TypeError('a\u001b[2J\nb', { cause: 'c\rd' });
  const report = { type: 'failed', function: 'f', jobId: 'J', attempt: 2, leaseToken: 1, error } as const;
  printer.print({ ...report, type: 'snoozed' });
  for (let count = 0; count < 562; count++) printer.print(report);
  expect(printed).toHaveLength(10);
  const lines = printed[0]!.split('\n');
  expect(lines[0]).toBe('gearmesh worker w: f J: attempt 2 failed: TypeError: a\\u001b[2J\\u000ab');
  expect(lines[1]).toContain('stack.test.ts');
  expect(lines.at(-1)).toBe('  Caused by: c\\u000dd');
  vi.runAllTimers();
  printer.print({ ...report, type: 'lost', error: new Error('the run timeout passed') });
  printer.flush();
  expect(printed.slice(10)).toEqual([
    'gearmesh worker w: further failed attempts that were not printed: 552',
    'gearmesh worker w: f J: attempt 2 lost: the run timeout passed',
  ]);
});
