/** Goal: a job whose handlers hang leaves one slot to other jobs, and does not fail. */
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Reporter } from '../../../../src/sdk/worker/reporter.js';
import { Running, type RunningHost } from '../../../../src/sdk/worker/running.js';
import { RunningJobs } from '../../../../src/sdk/worker/running-jobs.js';
import { SendQueue } from '../../../../src/sdk/worker/send-queue.js';
import { assignment } from './work-session.js';

it('never gives the last slot to a job whose handlers hold all others', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const host = { sendQueue: new SendQueue(), produced() {} } as RunningHost;
  const jobs = new RunningJobs(host, { handler() {} } as unknown as Reporter);
  let token = 0;
  const attempt = (jobId: string) => new Running(host, assignment(++token, { jobId }), undefined, 0);
  const hang = (jobId: string) => {
    const running = Object.assign(attempt(jobId), { isCalled: true });
    // Even on a worker with two slots, a job gets its second handler.
    expect(jobs.add(running, 2)).toBeNull();
    jobs.lose(running, 'timeout');
  };
  const delayAfter = (ms: number) => {
    vi.advanceTimersByTime(ms);
    return jobs.add(attempt('job'), 3)?.delayMs ?? 'starts';
  };
  hang('job');
  vi.advanceTimersByTime(3_600_000);
  hang('job');
  expect([0, 86_400_000].map(delayAfter)).toEqual([60_000, 60_000]);
  expect(jobs.add(attempt('other'), 3)).toBeNull();
});
