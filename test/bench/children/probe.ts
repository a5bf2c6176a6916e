// Loaded into a node before its own code (`node --import`). On SIGUSR2 it writes its measurements (`Probed`) to the file named by
// BENCH_PROBE. On SIGURG it collects all garbage and returns free memory to the operating system. The server
// itself therefore needs no code for these measurements.
import { renameSync, writeFileSync } from 'node:fs';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Probed } from './probe-data.js';

const file = process.env.BENCH_PROBE ?? '';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as (how: object) => void;
process.on('SIGURG', () => collect({ type: 'major', execution: 'sync', flavor: 'last-resort' }));

process.on('SIGUSR2', () => {
  const allocatedBytes = (getHeapStatistics() as { total_allocated_bytes?: number }).total_allocated_bytes;
  const probed: Probed = { memory: process.memoryUsage(), allocatedBytes };
  // The rename is atomic, so the benchmark never reads a partly written file.
  writeFileSync(`${file}.new`, JSON.stringify(probed));
  renameSync(`${file}.new`, file);
});
