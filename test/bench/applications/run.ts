import { whyNoStalls } from '../../support/disk-stall.js';
import { hasGo } from '../../support/go.js';
import { whyNoQuotas, withQuota } from '../../support/quota.js';
import type { Context } from '../context.js';
import { quiet } from '../gauge.js';
import type { Load, Peer, ShapedPeer } from '../peers/peer.js';
import type { DriverName } from '../peers/shape.js';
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

/** Runs the selected loads of `APPLICATIONS` on all systems. Returns the names of those that failed. */
export async function applications(context: Context, peers: readonly Peer[]): Promise<string[]> {
  const { options, report } = context;
  const chosen = APPLICATIONS.filter(({ workload }) => options.only.has(workload));
  const failed: string[] = [];
  for (const condition of new Set(chosen.map((one) => one.condition))) {
    const loads = chosen.filter((one) => one.condition === condition);
    const why = condition === 'slow syncs' ? whyNoStalls() : condition === 'quota' && whyNoQuotas();
    const places = condition === 'quota' ? 'spread' : options.places;
    const run = (): Promise<string[]> =>
      inTurns({ report, options: { ...options, places } }, peers, loads, condition === 'TLS');
    if (why) report.add(loads[0]!.workload, `skipped: ${why}`, {});
    else failed.push(...(await (condition === 'slow syncs' ? withSlowSyncs(SYNC_MS, run) : run())));
  }
  return failed;
}

/** Each system starts once, and idles while the others take their turns at a load. After its first failure, it starts again. */
async function inTurns(
  context: Context,
  peers: readonly Peer[],
  loads: readonly Application[],
  isSecure: boolean,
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
  const asPeer = (one: Checkout) => ({
    name: one.side,
    start: () => startCheckout({ isSecure, ...one }, options),
  });
  const own = checkouts(options).map(asPeer);
  const variants = VARIANTS.map(asPeer);
  const start = async (peer: Pick<Peer, 'name' | 'start'>): Promise<ShapedPeer> => {
    const system = await peer.start(options.places, isSecure);
    running.set(peer.name, system);
    // V8 needs longer to compile the nodes than the warm-up of one load takes.
    if (!peers.some((one) => one === peer))
      await system.cyclesFor(options.seconds * WARM_LOADS, APPLICATIONS[0]!.shape);
    return system;
  };
  for (const load of loads) {
    const others = [
      ...peers.filter((peer) => isComparable(peer, load)),
      ...variants.filter(({ name }) => load.variants?.includes(name)),
    ];
    for (let run = 1; run <= options.runs * TURNS; run++) {
      // A side can suffer from the writes that the side before it has left, so the checkouts alternate in going first.
      for (const peer of [...(run % 2 === 1 ? own : own.toReversed()), ...others]) {
        const side = peer.name;
        if ((failures.get(side) ?? 0) > 1) continue;
        await attempt(side, load.workload, async () => {
          const system = running.get(side) ?? (await start(peer));
          const driver = peers.some((one) => one === peer) ? undefined : load.shape.driver;
          await measure(context, load, { side, run, system, driver });
          for (const other of side === '' ? (load.drivers ?? []) : [])
            await measure(context, load, { side: other, run, system, driver: other });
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
function isComparable({ name, isStore }: Peer, { shape, peers }: Application): boolean {
  if (peers !== undefined) return peers.includes(name);
  if (isStore || shape.driver !== undefined) return false;
  return shape.payloadBytes <= 1_024 || REPLICATED.includes(name);
}

const KINDS = {
  submit: { method: 'submitFor', unit: 'acknowledged submissions' },
  cycles: { method: 'cyclesFor', unit: 'whole cycles' },
  drain: { method: 'drainFor', unit: 'completed jobs' },
} as const;

async function measure(
  { options, report }: Context,
  { workload, shape, kind, condition, cores }: Application,
  {
    side,
    system,
    run,
    driver,
  }: { side: string; system: ShapedPeer; run: number; driver?: DriverName | 'go' },
): Promise<void> {
  if (driver === 'go' && !hasGo()) return report.add(workload, 'skipped: Go is not installed', {}, { side });
  const own = driver === 'go' ? { ...shape, inGo: true } : { ...shape, driver };
  const work = (seconds: number): Promise<Load> => system[KINDS[kind].method](seconds, own);
  if (run === 1) await work(options.seconds);
  const { connections, inFlight, payloadBytes } = shape;
  const details = [
    `${connections} × ${inFlight} of ${payloadBytes < 1024 ? `${payloadBytes} B` : `${payloadBytes / 1024} KiB`}`,
    ...(driver === undefined ? [] : [driver]),
    ...(condition === undefined
      ? []
      : [
          { 'slow syncs': `syncs + ${SYNC_MS} ms`, TLS: 'TLS', quota: `${cores} cores for each server` }[
            condition
          ],
        ]),
  ];
  const unit = `${KINDS[kind].unit}/s (${details.join(', ')})`;
  // With a quota, a job takes so long that the beginning and the end of a short turn would distort it.
  const seconds = cores === undefined ? options.seconds / TURNS : options.seconds;
  const measured = (): Promise<void> =>
    measureLoad({ report, side, running: system, run, seconds }, workload, unit, work);
  await (cores === undefined ? measured() : withQuota(system.pids, cores, measured));
  if (kind === 'submit') await system.purge();
  await quiet(system.pids, (options.seconds * 1_000) / TURNS);
}
