/** Goal: a job whose handlers hang loses no attempt while they may still end, and does not wait for ever. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Snooze } from '../../../../src/sdk/worker/errors.js';
import type { Reporter } from '../../../../src/sdk/worker/reporter.js';
import { Running, type RunningHost } from '../../../../src/sdk/worker/running.js';
import { RunningJobs } from '../../../../src/sdk/worker/running-jobs.js';
import { SendQueue } from '../../../../src/sdk/worker/send-queue.js';
import { assignment } from './work-session.js';

it('snoozes a job for longer and longer, and fails it 10 minutes after its latest loss', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const host = { sendQueue: new SendQueue(), produced() {} } as RunningHost;
  const jobs = new RunningJobs(host, { handler() {} } as unknown as Reporter);
  let token = 0;
  const attempt = (jobId: string) => new Running(host, assignment(++token, { jobId }), undefined, 0);
  const hang = (jobId: string) => {
    const running = Object.assign(attempt(jobId), { isCalled: true });
    expect(jobs.add(running, 3)).toBeNull();
    jobs.lose(running, 'timeout');
  };
  const refusalAfter = (ms: number) => {
    vi.advanceTimersByTime(ms);
    const refusal = jobs.add(attempt('job'), 3);
    return refusal instanceof Snooze ? refusal.delayMs : refusal;
  };
  hang('job');
  vi.advanceTimersByTime(3_600_000);
  hang('job');
  expect([0, 10_000, 589_999].map(refusalAfter)).toEqual([1_000, 5_000, 30_000]);
  hang('other');
  expect(refusalAfter(1)).toMatchObject({ code: 'HANDLER_STUCK' });
});
