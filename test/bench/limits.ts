/** The numbers that a run has measured, by name. */
export type Figures = Readonly<Record<string, number>>;

/** A limit for a figure of a workload. `most` may be a function of other figures of the run, such as the disk's latency. */
export interface Limit {
  readonly figure: string;
  readonly unit: string;
  readonly least?: number;
  readonly most?: number | ((figures: Figures) => number);
}

/** Returns a limit in milliseconds: `syncs` times the measured median of fdatasync, plus `ms`. */
const syncsAnd =
  (syncs: number, ms: number) =>
  (figures: Figures): number =>
    syncs * (figures.fdatasyncP50 ?? Number.NaN) + ms;

/**
 * Limits for the time from submission to start. The median may take 0.7 ms plus one and a half syncs: a job needs a sync at the
 * leader and one at a follower, and the two overlap. The 99th percentile may be five times the median.
 */
const STARTS: readonly Limit[] = [
  { figure: 'p50', unit: ' ms', most: syncsAnd(1.5, 0.7) },
  { figure: 'p99', unit: ' ms', most: (figures) => 5 * (figures.p50 ?? Number.NaN) },
];

/** Limits of W5, which repeats its loads at several sizes. Each figure is the ratio of the worst size to the best. */
const GROWTH: readonly Limit[] = ['submitCpu', 'submitRate', 'cycleCpu', 'cycleRate'].map((figure) => ({
  figure,
  unit: ' × the best',
  most: 1.25,
}));

/** Limits by workload. `HELP` in options.ts describes the workloads. */
export const LIMITS: Readonly<Record<string, readonly Limit[]>> = {
  W1: [
    { figure: 'perSecond', unit: '/s', least: 40_000 },
    { figure: 'serversUs', unit: ' µs', most: 14 },
  ],
  W1b: [{ figure: 'serversUs', unit: ' µs', most: 8 }],
  W2: [
    { figure: 'perSecond', unit: '/s', least: 20_000 },
    { figure: 'serversUs', unit: ' µs', most: 28 },
  ],
  W3: STARTS,
  W3h: STARTS,
  W5j: GROWTH,
  W5f: GROWTH,
  W5w: [{ figure: 'cycleCpu', unit: ' × the best', most: 1.5 }],
  W6: [
    { figure: 'p50', unit: ' ms', most: 60 },
    { figure: 'max', unit: ' ms', most: 300 },
  ],
  W6t: [{ figure: 'max', unit: ' ms', most: 50 }],
  W6s: [{ figure: 'p50', unit: ' ms', most: 1_200 }],
  W7: [
    { figure: 'bytesPerJob', unit: ' bytes', most: 320 },
    { figure: 'oneSeconds', unit: ' s', most: 5 },
    { figure: 'allSeconds', unit: ' s', most: 5 },
  ],
  W7d: [{ figure: 'peakMiB', unit: ' MiB', most: 1_024 }],
  W8: [{ figure: 'snapshotRatio', unit: ' × without', most: 2 }],
  W10a: [{ figure: 'ratio', unit: ' × gearmand', least: 0.3 }],
  W10b: [{ figure: 'ratio', unit: ' × gearmand', least: 0.7 }],
  W10c: [{ figure: 'ratio', unit: ' × gearmand', most: 4.5 }],
  W10d: [{ figure: 'ratio', unit: ' × gearmand', least: 0.4 }],
  W10e: [{ figure: 'ratio', unit: ' × gearmand', least: 0.3 }],
  W10f: [{ figure: 'ratio', unit: ' × gearmand', least: 0.3 }],
  W10p: [{ figure: 'ratio', unit: ' × gearmand', most: 4.5 }],
  W19: [{ figure: 'p99', unit: ' ms', most: 50 }],
  W20: [{ figure: 'peakMiB', unit: ' MiB', most: 512 }],
  W23: [{ figure: 'ratio', unit: ' × inserts', least: 1 / 3 }],
  W24: ['createP99', 'followP99'].map((figure) => ({ figure, unit: ' × without a backup', most: 1.5 })),
  W25: [{ figure: 'percent', unit: ' % of a core', most: 1.5 }],
  W26: [
    ...['pythonRatio', 'pythonProcessesRatio'].map((figure) => ({ figure, unit: ' × Celery', least: 3 })),
    { figure: 'goRatio', unit: ' × TypeScript', least: 1 },
    { figure: 'javaRatio', unit: ' × Go', least: 0.5 },
    { figure: 'javaManyRatio', unit: ' × Go', least: 0.75 },
    { figure: 'memoryRatio', unit: ' × after a tenth of the jobs', most: 1.1 },
  ],
  W47: ['threadRatio', 'slotRatio', 'threadsRatio'].map((figure) => ({
    figure,
    unit: ' × the last release',
    least: 0.95,
  })),
  W37: [
    { figure: 'oneRatio', unit: ' × Redis', least: 1 },
    { figure: 'threeRatio', unit: ' × Redis', least: 0.8 },
    { figure: 'memoryRatio', unit: ' × after a tenth of the jobs', most: 1.1 },
  ],
  W27: ['acceptPause', 'startPause'].map((figure) => ({ figure, unit: ' ms', most: 2_000 })),
  W39: [{ figure: 'ratio', unit: ' × two calls', least: 1.6 }],
  W33: [{ figure: 'ratio', unit: ' × in order', most: 2 }],
  W38: [
    { figure: 'writes', unit: ' × payloads', most: 2.2 },
    { figure: 'ratio', unit: ' × without', most: 3 },
  ],
  W35: [
    { figure: 'ratio', unit: ' × DBOS', least: 3 },
    { figure: 'stepCpu', unit: ' × plain job', most: 1 },
  ],
  W45: [
    { figure: 'children', unit: ' × first tenth', most: 2 },
    { figure: 'chat', unit: ' × first tenth', most: 2 },
  ],
  W36: [
    { figure: 'peakMiB', unit: ' MiB', most: 1_024 },
    { figure: 'ratio', unit: ' × without them', most: 3 },
  ],
};

/** Returns whether the figures are within the limit, and the value of the limit. */
export function checkLimit(limit: Limit, figures: Figures): { met: boolean; limit: number } {
  const value = figures[limit.figure] ?? Number.NaN;
  if (limit.least !== undefined) return { met: value >= limit.least, limit: limit.least };
  const most = typeof limit.most === 'function' ? limit.most(figures) : (limit.most ?? Number.NaN);
  return { met: value <= most, limit: most };
}
