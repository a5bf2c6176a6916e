/** Whole cycles of a program with grpc-go, whose workers use ReportOutcomes. Stubs in Node.js would take the cores from the servers. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildProgram } from '../../fleet/overload/load.js';
import { ROOT } from '../../support/root.js';
import { QUEUES } from './driver.js';
import { addressesOf } from './gearmesh-drivers.js';
import type { LoadResult } from './load-messages.js';
import type { Shape } from './shape.js';

const PROGRAM = join(ROOT, 'build/go-cycles');
let built: Promise<void> | undefined;

interface Crew {
  readonly workers: number;
  readonly slots: number;
  readonly backlog: number;
}

export async function goCycles(
  server: string,
  seconds: number,
  { connections, payloadBytes }: Shape,
  { workers, slots, backlog }: Crew,
): Promise<LoadResult> {
  built ??= buildProgram(PROGRAM);
  await built;
  const config = {
    nodes: [{ grpc: addressesOf(server).grpc }],
    clients: connections,
    slots,
    deadlineMs: 60_000,
    cycles: { seconds, function: QUEUES[0], payloadBytes, workers, backlog },
  };
  const { stdout } = await promisify(execFile)(PROGRAM, [JSON.stringify(config)], { maxBuffer: 1 << 28 });
  const result = JSON.parse(stdout);
  return { ...result, waits: Float64Array.from(result.waits.flat()) };
}
