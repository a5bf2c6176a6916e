import { GearmeshError } from '../state/errors.js';
import type { Running } from './calls/running.js';
import type { Booted } from './engine/boot.js';

/** Stops the engine, and ends all calls, watches and worker sessions of this node with SHUTTING_DOWN. */
export async function endWork(running: Running): Promise<void> {
  await running.engine.stop();
  running.engine.jobWatchers.failAll(new GearmeshError('SHUTTING_DOWN'));
  running.engine.sessions.endAll(new GearmeshError('SHUTTING_DOWN'));
  running.polls.close();
  running.pollers.close();
  running.queues.close();
}

export async function closeFiles({ wal, store, spill, history }: Booted): Promise<void> {
  await history.flush();
  await wal.close();
  await store.close();
  await spill.close();
}
