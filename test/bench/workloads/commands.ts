import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { Host, procFile, statusFields } from '../../agent/host.js';
import { ENTRY } from '../../support/root.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { percentile, sorted } from '../gauge.js';

const COMMAND = '/bin/cat';
const PAYLOAD = 'Hello World!\n';
/** Returns each payload of one line, without starting a process. */
const LOOP = `echo ready >&3; while read -r job && read -r line; do printf 'done ${PAYLOAD.length}\\n%s\\n' "$line" >&3; done`;

type Side = readonly [name: string, figure: string, run: () => Promise<string>];

/** Measures the time from submission to result of a short command. The sides take turns job by job, so they share all conditions. */
export async function commandRoundTrips({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const leader = await cluster.leader();
  const client = cluster.client({ only: leader.name });
  const as = process.getuid!() === 0 ? 'daemon' : undefined;
  const host = new Host([leader.grpc]).configure({
    agent: { run: [COMMAND], as },
    keep: { run: ['/bin/sh', '-c', LOOP], as, keep: true },
  });
  const work = spawn(process.execPath, [ENTRY, 'work', 'work', '-q', '-e', leader.grpc, '--', COMMAND], {
    stdio: 'ignore',
  });
  const stop = (): void => {
    work.kill('SIGKILL');
    host.signal('SIGTERM');
  };
  process.once('exit', stop);
  const job = (name: string) => async (): Promise<string> => (await client.run(name, PAYLOAD).result).text();
  const sides: Side[] = [
    ['bare fork', 'fork', fork],
    ['gearmesh work', 'work', job('work')],
    ['agent', 'agent', job('agent')],
    ['agent with keep', 'keep', job('keep')],
  ];
  try {
    await host.start();
    await measure(sides, options.seconds);
    const times = await measure(sides, options.runs * options.seconds);
    for (const [index, [name, figure]] of sides.entries()) {
      const ascending = sorted(times[index]!);
      const [p50, p99] = [percentile(ascending, 50), percentile(ascending, 99)];
      const line = `${name}: p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms of ${ascending.length} runs`;
      report.add('W15', line, { [`${figure}P50`]: p50, [`${figure}P99`]: p99 });
    }
    const [launcherMiB, agentMiB, workMiB] = [
      ownMiB(host.pid),
      ownMiB((await host.status()).agent_pid),
      ownMiB(work.pid!),
    ];
    const line = `anonymous memory: launcher ${launcherMiB} MiB, agent process ${agentMiB} MiB, gearmesh work ${workMiB} MiB`;
    report.add('W15', line, { launcherMiB, agentMiB, workMiB });
  } finally {
    stop();
    await host.remove();
    await client.close();
    await cluster.remove();
  }
}

/** Returns the durations of each side, milliseconds. */
async function measure(sides: readonly Side[], seconds: number): Promise<number[][]> {
  const times = sides.map((): number[] => []);
  for (const end = performance.now() + seconds * 1_000; performance.now() < end; ) {
    for (const [index, [name, , run]] of sides.entries()) {
      const began = performance.now();
      if ((await run()) !== PAYLOAD) throw new Error(`${name} returned a wrong result`);
      times[index]!.push(performance.now() - began);
    }
  }
  return times;
}

/** Runs the command from this process, without a cluster. */
async function fork(): Promise<string> {
  const child = spawn(COMMAND);
  child.stdin.end(PAYLOAD);
  return (await Promise.all([text(child.stdout), once(child, 'exit')]))[0];
}

function ownMiB(pid: number): number {
  return Math.round(Number.parseInt(statusFields(procFile(pid, 'status')).RssAnon!, 10) / 1_024);
}
