import type { Running } from './calls/running.js';
import type { NodeOptions } from './contract/options.js';

/** Interval between two checks. */
const CHECK_MS = 1_000;

export interface DiskWatchParts {
  readonly options: NodeOptions;
  readonly running: Running;
  /** True once the watch is no longer needed. */
  readonly isDone: () => boolean;
  /** Name of the node that should become leader; null if there is none. */
  readonly successor: () => string | null;
}

/**
 * Compares the free disk space with the reserve once a second. Below the reserve, `Engine.diskSpace` is no longer `here`, and a
 * leader transfers its leadership if there is a successor.
 */
export function watchDisk({ options, running, isDone, successor }: DiskWatchParts): void {
  const { clock, disk, directory, diskReserveBytes, log } = options;
  const { engine, booted } = running;
  let low = false;
  const check = async (): Promise<void> => {
    const free = await disk.freeBytes(directory);
    if (free < diskReserveBytes !== low) {
      low = !low;
      engine.cluster.isDiskLow = low;
      booted.spill.setLow(low);
      if (low) log.error('disk.low', { free, reserve: diskReserveBytes });
      else log.info('disk.enough', { free });
    }
    if (!low || !engine.acceptsBatches) return;
    const target = successor();
    if (target !== null) engine.transferTo(target);
  };
  const repeat = (): void => {
    if (isDone()) return;
    check()
      .catch((error: unknown) => log.warn('disk.unknown', { reason: (error as Error).message }))
      .finally(() => clock.setTimer(CHECK_MS, repeat));
  };
  repeat();
}
