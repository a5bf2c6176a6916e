import { ms } from '../text.js';
import type { FlowEvent, JobStep, JournalEntry, JournalViolation } from './journal.js';
import { type Gate, type Lane, QueueModel } from './queue-model.js';

/** A gate may open this much later than its time, in milliseconds, because timers are rounded. */
const TIMER_MS = 20;
/** Error of the end of a pause, in milliseconds. The node shows this time in whole milliseconds. */
const ROUNDING_MS = 2;
/** The cluster counts starts in groups. A start may count longer than its window, by at most this share of the window. */
const GROUP_SHARE = 1 / 8;

type Entry = JournalEntry<FlowEvent>;

/** Checks each lease and each start against the rules `limit`, `rate`, `key-order` and `turns`. */
export function checkFlow(entries: readonly Entry[]): JournalViolation[] {
  const queues = new Map<string, QueueModel>();
  const found: JournalViolation[] = [];
  for (const [i, entry] of entries.entries()) {
    for (const event of entry.events) {
      const queue = queues.get(event.function) ?? new QueueModel(event.function);
      queues.set(event.function, queue);
      if (event.type === 'leased' || event.type === 'started') {
        const report = (rule: JournalViolation['rule'], reason: string | null): void => {
          if (reason === null) return;
          const text = `${event.job} was ${event.type} at index ${entry.index} (${ms(entry.at)}) although ${reason}`;
          found.push({ rule, text });
        };
        const lane = queue.lane(event.key);
        if (event.type === 'started') {
          report('rate', whyTooSoon(queue, event, entry) ?? whyTooSoon(lane, event, entry));
        } else {
          report('limit', whyFull(queue) ?? whyFull(lane));
          report('rate', whyPaused(lane, entry));
          report('key-order', whyNotNext(lane, event));
          report('turns', whyNotItsTurn(queue, event, entry, entries[i - 1]));
        }
      }
      queue.apply(event, entry);
    }
  }
  return found;
}

function whyFull({ name, leases, limit: { runningMax } }: Gate): string | null {
  if (runningMax === 0 || leases.size < runningMax) return null;
  return `${name} is limited to ${runningMax} leases and had ${[...leases].join(', ')}`;
}

function whyTooSoon(gate: Gate, { job }: JobStep, { elapsedUs }: Entry): string | null {
  if (!gate.limitsStartOf(job)) return null;
  const { startsMax, perMs } = gate.limit;
  const agoMs = (elapsedUs - (gate.limitedStarts.at(-startsMax)?.us ?? -Infinity)) / 1_000;
  if (agoMs >= perMs) return null;
  return `${gate.name} is limited to ${startsMax} starts in ${perMs} ms and had as many in the last ${ms(agoMs)}`;
}

function whyPaused({ name, pausedUntil }: Lane, { elapsedUs }: Entry): string | null {
  const leftMs = pausedUntil - elapsedUs / 1_000;
  return leftMs > ROUNDING_MS ? `${name} was paused for another ${ms(leftMs)}` : null;
}

function whyNotNext(lane: Lane, { job }: JobStep): string | null {
  if (lane.isOrdered && lane.leases.size > 0)
    return `${lane.name} is ordered and ${[...lane.leases].join(', ')} had a lease`;
  if (!lane.isOrderKnown || lane.next?.job === job) return null;
  const first = lane.next ?? lane.line[0];
  return first === undefined
    ? 'it was not queued'
    : `${first.job} (${first.state}) was first in ${lane.name}`;
}

/**
 * Compares the key of a lease with each other key that could certainly start a job: the priority decides, then the number of
 * leases in relation to the weight, then the wait for a turn. Gates open after a command or in a sweep, so a key takes part only if
 * it was already open after the entry `before`. Records the lease in `Lane.passedBy`.
 */
function whyNotItsTurn(
  queue: QueueModel,
  step: JobStep,
  entry: Entry,
  before: Entry | undefined,
): string | null {
  if (before === undefined || before.hasWorkLeft) return null;
  const lane = queue.lane(step.key);
  for (const other of queue.lanes.values()) {
    if (other === lane || other.changedAt === entry.index || !other.isOrderKnown) continue;
    const { next } = other;
    if (next === undefined || next.priority > step.priority || mayBeClosed(other, before)) continue;
    const waiting = `${next.job} of ${other.name} could start`;
    if (next.priority < step.priority) return `${waiting} and has a higher priority`;
    if (shareOf(other) < shareOf(lane))
      return `${waiting}, and its key had ${describeShare(other)}, but "${step.key}" had ${describeShare(lane)}`;
    if (shareOf(other) === shareOf(lane) && other.passedBy.has(lane))
      return `${waiting}, and had already waited for a turn of "${step.key}"`;
    other.passedBy.add(lane);
  }
  return null;
}

function shareOf({ leases, weight }: Lane): number {
  return leases.size / weight;
}

function describeShare({ leases, weight }: Lane): string {
  return `${leases.size} leases at weight ${weight}`;
}

function mayBeClosed(lane: Lane, { elapsedUs }: Entry): boolean {
  const now = elapsedUs / 1_000;
  if (whyFull(lane) !== null || lane.mayBePausedUntil + TIMER_MS > now) return true;
  const { startsMax, perMs } = lane.limit;
  if (startsMax === 0) return false;
  const sinceUs = (now - perMs - lane.longestPerMs * GROUP_SHARE - TIMER_MS) * 1_000;
  const reserved = lane.line.filter(({ state }) => state === 'reserved').length;
  return reserved + lane.starts.filter((at) => at >= sinceUs).length >= startsMax;
}
