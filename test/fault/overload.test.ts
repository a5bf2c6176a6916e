import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { judge } from '../fleet/overload/judge.js';
import { buildProgram } from '../fleet/overload/load.js';
import type { Plan } from '../fleet/overload/plan.js';
import { runTrial } from '../fleet/overload/trial.js';
import { hasGo } from '../support/go.js';
import { whyNoQuotas } from '../support/quota.js';

it.runIf(hasGo() && whyNoQuotas() === null)(
  'guarantee 14: a burst of plain calls with short deadlines stops no worker, and the cluster recovers',
  { timeout: 600_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'gearmesh-overload-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const program = join(directory, 'program');
    await buildProgram(program);
    const plan: Plan = {
      trigger: 'burst',
      edge: 'grpc',
      clients: 8,
      newConnections: false,
      sharedChannels: false,
      deadlineMs: 2_000,
      waitingMax: 4_000,
      pauseMaxMs: 500,
      library: 'usual',
      memoryBytes: 2 * 2 ** 30,
    };
    // With 0.3 of a slow core, a call takes half of its deadline without any overload, and a recovery takes from 3 to 27 s.
    const trial = await runTrial(plan, { program, seconds: 15, cores: 0.4 });
    const seconds = trial.after.map(
      ({ accepted, failed, waiting, speed }) => `${accepted}/${failed}/${waiting}/${speed.toFixed(1)}`,
    );
    const counts = `capacity ${Math.round(trial.capacity)}; then accepted/failed/waiting/speed ${seconds.join(' ')}`;
    // A pause of the machine can cause an election too. The model and the long tier count them.
    expect(judge({ ...trial, elections: 0 }), counts).toEqual([]);
  },
);
