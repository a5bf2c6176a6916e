// A child process of the pool. It runs one plan at a time for its parent, and exits when the parent ends.
import { disableFastApiCalls } from '../../../src/server/process/fast-calls.js';
import { runPlan } from '../../simulator/run.js';
import type { FromChild, ToChild } from './messages.js';

function send(message: FromChild): void {
  process.send?.(message);
}

async function run({ plan }: ToChild): Promise<void> {
  const before = process.cpuUsage();
  const { history: _, ...report } = await runPlan(plan);
  const { user, system } = process.cpuUsage(before);
  send({
    type: 'outcome',
    outcome: { ...report, cpuMs: (user + system) / 1_000 },
    residentBytes: process.memoryUsage.rss(),
  });
}

disableFastApiCalls();
process.on('message', (message: ToChild) => {
  run(message).catch((error: unknown) => {
    send({ type: 'broken', error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
  });
});
process.on('disconnect', () => process.exit(0));
