import type { RealNode } from '../../support/real-cluster.js';
import type { Fault } from './fault.js';

const DURATION_MS = [3_000, 12_000] as const;
/** Smallest and largest jump of the clock. */
const OFFSET_SECONDS = [3, 40] as const;
const CALL_MS = 2_000;

/**
 * Returns by how many seconds the node's clock is ahead of this process's clock, read from the date of an HTTP response. Null
 * without a response.
 */
async function offsetOf(node: RealNode): Promise<number | null> {
  try {
    const answer = await fetch(`http://${node.http}/livez`, { signal: AbortSignal.timeout(CALL_MS) });
    const date = answer.headers.get('date');
    return date === null ? null : (Date.parse(date) - Date.now()) / 1_000;
  } catch {
    return null;
  }
}

/** The wall clock of one node jumps forward or backward, and is corrected later. The node's monotonic clock stays correct. */
export const CLOCK: Fault = {
  kind: 'clock',
  sequence: 'beside',
  unavailableReason: (machine) => machine.clocks,
  inject: async (stage, random) => {
    if (stage.isResizing) return null;
    const node = random.pick(stage.cluster.nodes);
    const seconds = Math.round(random.between(...OFFSET_SECONDS)) * (random.chance(500) ? 1 : -1);
    stage.setClock(node, seconds);
    return {
      description: `${node.name} by ${seconds} s`,
      lastsMs: random.between(...DURATION_MS),
      heal: async () => {
        const seen = await offsetOf(node);
        stage.setClock(node, 0);
        return seen !== null && Math.abs(seen) > 1.5 && Math.sign(seen) === Math.sign(seconds);
      },
    };
  },
};
