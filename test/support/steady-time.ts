import { beforeEach, vi } from 'vitest';

/**
 * Lets clocks and timers advance by at most 1 ms in each turn of the event loop, in all tests of the file or suite. An exchange with a
 * server in the same process takes a few turns, so it beats a short time limit even if the machine stalls. Call it before other hooks.
 */
export function useSteadyTime(): void {
  beforeEach(() => {
    vi.useFakeTimers({
      toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
      shouldAdvanceTime: true,
      advanceTimeDelta: 1,
    });
    return () => void vi.useRealTimers();
  });
}
