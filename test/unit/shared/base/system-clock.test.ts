import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { systemClock } from '../../../../src/shared/base/time/system-clock.js';

const DAY = 86_400_000;

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test('a timer of more than 2^31 ms fires at its time, not at once', () => {
  const fired: string[] = [];
  for (const days of [1, 25, 60]) systemClock.setTimer(days * DAY, () => fired.push(`${days} days`));
  const cancelled = systemClock.setTimer(60 * DAY, () => fired.push('cancelled'));
  vi.advanceTimersByTime(2 * DAY);
  expect(fired).toEqual(['1 days']);
  vi.advanceTimersByTime(57 * DAY);
  expect(fired).toEqual(['1 days', '25 days']);
  cancelled.cancel();
  vi.advanceTimersByTime(DAY);
  expect(fired).toEqual(['1 days', '25 days', '60 days']);
  expect(vi.getTimerCount()).toBe(0);
});
