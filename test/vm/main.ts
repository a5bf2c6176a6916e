/** Goal: under real systemd, both units run jobs, and neither a shutdown nor a power cut loses one. run.sh starts this program. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Client } from '../../src/sdk/client/index.js';
import { until } from '../support/real-cluster.js';
import { ADDRESS, Guest, SLOW_MS } from './guest.js';

const SUBMITTERS = 8;
const JOBS_BEFORE_CUT = 200;

const folder = process.argv[2]!;
process.env.GEARMESH_ENDPOINT = `${ADDRESS}:7730`;
process.env.GEARMESH_TLS_CA = join(folder, 'secrets/ca.crt');
process.env.GEARMESH_TOKEN_FILE = join(folder, 'secrets/admin.token');

interface Host {
  readonly guest: Guest;
  readonly client: Client;
}

function passed(check: string): void {
  process.stdout.write(`ok after ${Math.round(process.uptime())} s: ${check}\n`);
}

async function boot(): Promise<Host> {
  const guest = new Guest(folder);
  const client = new Client({ timeoutMs: SLOW_MS });
  // The id of a job would become too old during a slow boot, so a read waits for the node.
  await client.list().next();
  const result = await client.run('who', '', { signal: AbortSignal.timeout(SLOW_MS) }).result;
  assert.equal(await result.text(), `www-data\n${64 * 2 ** 20}\n`);
  assert.match(await guest.shell('systemctl show -P NRestarts gearmesh gearmesh-agent'), /^0\s+0\s+$/);
  passed('both units start, and a job runs with its user and its memory limit');
  return { guest, client };
}

/** Returns the id of the job. It has only one attempt. */
async function shutDownDuringJob({ guest, client }: Host): Promise<string> {
  const { jobId } = await client.submit('linger', '', { retry: { maxAttempts: 1 } });
  await client.close();
  await guest.shell('until [ -e /tmp/lingering ]; do sleep 1; done');
  await guest.shell('touch /run/stopping; systemctl poweroff');
  await guest.off();
  return jobId;
}

/** Returns the ids of the accepted jobs. */
async function cutPowerDuringSubmissions({ guest, client }: Host): Promise<string[]> {
  const accepted: string[] = [];
  const cut = new AbortController();
  const submitters = Array.from({ length: SUBMITTERS }, async () => {
    for (;;) accepted.push((await client.submit('waiting', 'payload', { signal: cut.signal })).jobId);
  });
  await Promise.race([...submitters, until(SLOW_MS, () => accepted.length >= JOBS_BEFORE_CUT)]);
  await guest.cutPower();
  cut.abort();
  // The client may still wait for answers of the dead machine.
  void client.close();
  return accepted;
}

const lingering = await shutDownDuringJob(await boot());
const second = await boot();
assert.equal((await second.client.get(lingering)).state, 'succeeded');
passed('a running job finishes during a shutdown');

const accepted = await cutPowerDuringSubmissions(second);
const third = await boot();
const missing = new Set(accepted);
for await (const { id } of third.client.list({ function: 'waiting' })) missing.delete(id);
assert.deepEqual([...missing], []);
passed(`all ${accepted.length} accepted jobs survive a power cut`);
await third.guest.cutPower();
process.exit(0);
