import { whyNoStalls } from '../../support/disk-stall.js';
import type { Context } from '../context.js';
import { quiet } from '../gauge.js';
import type { Load, Peer, ShapedPeer } from '../peers/peer.js';
import { withSlowSyncs } from '../peers/slow-syncs.js';
import { measureLoad } from '../turn.js';
import { type Checkout, checkouts, startCheckout, VARIANTS } from './checkouts.js';
import { APPLICATIONS, type Application, REPLICATED } from './table.js';

/** Time that W30 adds to each sync. */
const SYNC_MS = 4;
/** Number of turns into which a run of `--seconds` is divided. The speed of a machine varies less between short turns. */
const TURNS = 2;
/** Duration of the warm-up of Gearmesh, as a multiple of `--seconds`. */
const WARM_LOADS = 5;

/** Runs W28 to W32 on all systems. Returns the names of those that failed. */
export async function applications(context: Context, peers: readonly Peer[]): Promise<string[]> {
  const chosen = APPLICATIONS.filter(({ workload }) => context.options.only.has(workload));
  const slow = chosen.filter((one) => one.hasSlowSyncs);
  const usual = chosen.filter((one) => !one.hasSlowSyncs);
  const failed = usual.length === 0 ? [] : await inTurns(context, peers, usual);
  if (slow.length === 0) return failed;
  if (whyNoStalls() !== '') context.report.add('W30', `skipped: ${whyNoStalls()}`, {});
  else failed.push(...(await withSlowSyncs(SYNC_MS, () => inTurns(context, peers, slow))));
  return failed;
}

/** Each system starts once, and idles while the others take their turns at a load. After its first failure, it starts again. */
async function inTurns(
  context: Context,
  peers: readonly Peer[],
  loads: readonly Application[],
): Promise<string[]> {
  const { options, report } = context;
  const running = new Map<string, ShapedPeer>();
  const failures = new Map<string, number>();
  const attempt = (side: string, what: string, work: () => Promise<void>): Promise<void> =>
    work().catch(async (error: unknown) => {
      failures.set(side, (failures.get(side) ?? 0) + 1);
      report.add('peers', `${what} failed: ${String(error)}`, {}, { side });
      await Promise.allSettled([running.get(side)?.stop()]);
      running.delete(side);
    });
  const asPeer = (one: Checkout) => ({ name: one.side, start: () => startCheckout(one, options) });
  const own = checkouts(options).map(asPeer);
  const variants = VARIANTS.map(asPeer);
  const start = async (peer: Pick<Peer, 'name' | 'start'>): Promise<ShapedPeer> => {
    const system = await peer.start(options.places);
    running.set(peer.name, system);
    // V8 needs longer to compile the nodes than the warm-up of one load takes.
    if (!peers.some((one) => one === peer))
      await system.cyclesFor(options.seconds * WARM_LOADS, APPLICATIONS[0]!.shape);
    return system;
  };
  for (const load of loads) {
    const others = [
      ...(load.shape.driver === undefined ? peers.filter((peer) => isComparable(peer, load)) : []),
      ...variants.filter(({ name }) => load.variants?.includes(name)),
    ];
    for (let run = 1; run <= options.runs * TURNS; run++) {
      // A side can suffer from the writes that the side before it has left, so the checkouts alternate in going first.
      for (const peer of [...(run % 2 === 1 ? own : own.toReversed()), ...others]) {
        const side = peer.name;
        if ((failures.get(side) ?? 0) > 1) continue;
        await attempt(side, load.workload, async () => {
          await measure(context, load, { side, run, system: running.get(side) ?? (await start(peer)) });
        });
      }
    }
  }
  for (const [side, system] of running) {
    running.delete(side);
    await attempt(side, 'the stop', () => system.stop());
  }
  return [...failures.keys()].map((side) => side || 'Gearmesh');
}

/** Large payloads mostly measure the disk, which the three nodes of a cluster share. A single server would write a third. */
function isComparable({ name }: Peer, { shape }: Application): boolean {
  return shape.payloadBytes <= 1_024 || REPLICATED.includes(name);
}

async function measure(
  { options, report }: Context,
  { workload, shape, hasWorkers, hasSlowSyncs }: Application,
  { side, system, run }: { side: string; system: ShapedPeer; run: number },
): Promise<void> {
  const work = (seconds: number): Promise<Load> =>
    hasWorkers ? system.cyclesFor(seconds, shape) : system.submitFor(seconds, shape);
  if (run === 1) await work(options.seconds);
  const { connections, inFlight, payloadBytes, driver } = shape;
  const details = [
    `${connections} × ${inFlight} of ${payloadBytes < 1024 ? `${payloadBytes} B` : `${payloadBytes / 1024} KiB`}`,
    ...(driver === undefined ? [] : [driver]),
    ...(hasSlowSyncs ? [`syncs + ${SYNC_MS} ms`] : []),
  ];
  const unit = `${hasWorkers ? 'whole cycles' : 'acknowledged submissions'}/s (${details.join(', ')})`;
  const seconds = options.seconds / TURNS;
  await measureLoad({ report, side, running: system, run, seconds }, workload, unit, work);
  if (!hasWorkers) await system.purge();
  await quiet(system.pids, (options.seconds * 1_000) / TURNS);
}
