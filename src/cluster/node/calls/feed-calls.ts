/** Reads that wait for the future: the feed of ends, and lists up to a time. */
import { type Clock, sleep } from '../../../shared/base/time/clock.js';
import { raiseLevel } from '../../state/commands/cluster.js';
import { GearmeshError } from '../../state/errors.js';
import type { FeedPage, FeedQuery } from '../../state/interface.js';
import { FIRST_LEVEL, SINCE } from '../../state/levels.js';
import type { FeedOptions, ReadOptions } from '../contract/call-options.js';
import type { NodeOptions } from '../contract/options.js';
import { proposeCommand } from '../proposals/propose.js';
import { needsLevel } from './needs-level.js';
import { pageBytes, waitForRoom, waitForState } from './reads.js';
import type { Running } from './running.js';

/** Time between two looks at the state, milliseconds. A reader of a busy cluster thereby gets pages, not single ends. */
const LOOK_MS = 50;
/** Every cluster has that level, so only the time of its entry has an effect. */
const NO_CHANGE = raiseLevel({ level: FIRST_LEVEL });

async function pause(clock: Clock, signal: AbortSignal | undefined): Promise<void> {
  await sleep(clock, LOOK_MS);
  if (signal?.aborted) throw new GearmeshError('CANCELLED');
}

/** Waits for up to `waitMs` until there is an end to read or to report as missed. */
export async function listEnds(
  requireOpen: () => Running,
  clock: Clock,
  query: FeedQuery,
  { waitMs, signal, room }: FeedOptions,
): Promise<FeedPage> {
  const endMs = clock.monotonicMs() + waitMs;
  await waitForState(requireOpen().engine.reads, { consistency: 'linearizable', minRevision: 0, signal });
  needsLevel(requireOpen(), SINCE.endFeed, 'the feed of ended jobs');
  let { after } = query;
  for (;;) {
    const { core } = requireOpen().booted;
    const { appliedIndex } = core;
    const page = core.listEnds({ ...query, after, pageSize: 0 });
    if (page.missed !== 0 || page.present === null) break;
    if (clock.monotonicMs() >= endMs) return page;
    after = page.present;
    do await pause(clock, signal);
    while (requireOpen().booted.core.appliedIndex === appliedIndex && clock.monotonicMs() < endMs);
  }
  if (room !== undefined) await waitForRoom(room, pageBytes(requireOpen().booted.core));
  return requireOpen().booted.core.listEnds({ ...query, after });
}

/**
 * An entry gets its time before it is committed, so a change could appear later in a period that a list has already shown. Waits until
 * this node has applied an entry from after that period. A time within the tolerance of the clocks may have passed for the caller.
 */
export async function waitForPeriod(
  requireServing: () => Running,
  { clock, timings }: NodeOptions,
  untilWall: number,
  { consistency, signal }: ReadOptions,
): Promise<void> {
  const { clockSkewMaxMs } = timings;
  const isOver = (): boolean => requireServing().booted.core.wall >= untilWall;
  if (consistency === 'eventual' || untilWall > clock.wallMs() + clockSkewMaxMs || isOver()) return;
  const endMs = clock.monotonicMs() + 3 * clockSkewMaxMs;
  while (!isOver()) {
    if (clock.monotonicMs() > endMs)
      throw new GearmeshError('NO_LEADER', { message: 'the time of the cluster has not reached "until"' });
    // Nothing else may be written soon.
    if (clock.wallMs() >= untilWall) {
      const { proposals } = requireServing().engine;
      await proposeCommand(proposals, NO_CHANGE, { repeatable: true });
    }
    if (!isOver()) await pause(clock, signal);
  }
}
