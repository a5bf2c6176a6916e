import { expect } from 'vitest';
import { WAIT_MS } from '../../support/real-cluster.js';

/** Like `expect.poll`, with room for the start of Rails on a busy machine. */
export const eventually: typeof expect.poll = (read) =>
  expect.poll(read, { timeout: 2 * WAIT_MS, interval: 200 });
