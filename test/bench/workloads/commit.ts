import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CommitConfig } from '../children/commit-server.js';
import type { Context } from '../context.js';
import { cpuUs, percentile, sorted } from '../gauge.js';
import { Child } from '../load.js';
import { PACE_MS } from '../turn.js';

const WARM = 1_000;
const COUNTED = 1_000;

/** Measures the least that a durable commit costs on three processes of Node.js: no Raft, no state, no encoding. Paced like W3. */
export async function bareCommit({ report }: Context): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-bench-'));
  const children: Child[] = [];
  const start = (followers: readonly number[]): Promise<number> => {
    const config: CommitConfig = { file: join(folder, String(children.length)), followers };
    children.push(new Child(new URL('../children/commit-server.js', import.meta.url)));
    return children.at(-1)!.request<number>(config);
  };
  const usedUs = (): number => children.reduce((sum, { pid }) => sum + cpuUs(pid), 0);
  try {
    const leader = connect({
      port: await start([await start([]), await start([])]),
      host: '127.0.0.1',
      noDelay: true,
    });
    const commit = async (): Promise<number> => {
      const began = performance.now();
      leader.write('x');
      await once(leader, 'data');
      return performance.now() - began;
    };
    for (let done = 0; done < WARM; done++) await commit();
    const before = usedUs();
    const times: number[] = [];
    while (times.length < COUNTED) times.push(await sleep(PACE_MS).then(commit));
    const serversMs = (usedUs() - before) / COUNTED / 1_000;
    leader.destroy();
    const [p50, p99] = [percentile(sorted(times), 50), percentile(sorted(times), 99)];
    report.add(
      'bare',
      `bare commit on three processes: p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms, ${serversMs.toFixed(2)} ms of CPU`,
      { p50, p99, serversMs },
    );
  } finally {
    for (const child of children) child.kill();
    rmSync(folder, { recursive: true });
  }
}
