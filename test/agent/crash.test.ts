/** Goal: no stop and no crash loses a job or leaves a process, and no agent kills a process of another. */
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import { describe, expect, it } from 'vitest';
import { Fixture } from './fixture.js';
import { childrenOf, eventually, type Host, isAlive, LONG_GRACE, lacks, ONCE, procFile, sh } from './host.js';

const RETRY = { retry: { maxAttempts: 20, initialBackoffMs: 1 } };
/**
 * The first start leaves three processes, which hold a lock, and never ends. A later start prints "alone" if all have ended.
 */
const FAMILY = `exec 9>>lock; flock -n 9 || exit 65
[ -e pids ] && exec printf alone
sleep 300 & echo $! >>pids; (setsid sleep 300 & echo $! >>pids); echo $$ >>pids; wait`;

const runFolders = (host: Host): string[] =>
  readdirSync(host.runtime).filter((name) => name.startsWith('run-'));

describe.skipIf(lacks())('stops and crashes (tested only as root)', () => {
  const at = new Fixture({ nodes: 3, flags: LONG_GRACE });

  it.concurrent('rule: kill before the handover - the job of a killed agent process returns at once, and never runs twice at a time', async ({
    onTestFinished,
  }) => {
    const host = await at
      .host(onTestFinished)
      .configure({ handover: sh(FAMILY) })
      .start();
    const result = at.text('handover', '', RETRY);
    const pids = await host.lines('pids', 3);
    process.kill((await host.status()).agent_pid, 'SIGKILL');
    expect(await result).toBe('alone');
    expect(pids.filter(isAlive)).toEqual([]);
    expect((await host.status()).restarts).toBe(1);
  });

  it.concurrent('ends all processes of a killed launcher and no others, and returns its job without a restart', async ({
    onTestFinished,
  }) => {
    const [host, other] = await Promise.all([
      at
        .host(onTestFinished)
        .configure({ orphan: sh(`(env -i sleep 300 & echo $! >bare); ${FAMILY}`) })
        .start(),
      at
        .host(onTestFinished)
        .configure({ bystander: sh(FAMILY, { 'kill-after': 0 }) })
        .start(),
    ]);
    const second = other.cli('--config', other.file);
    const { jobId } = await at.client.submit('orphan', '', ONCE);
    await at.client.submit('bystander', '');
    const pids = [...(await host.lines('pids', 3)), ...(await host.lines('bare'))];
    const others = await other.lines('pids', 3);
    const own = childrenOf(host.pid);
    host.signal('SIGKILL');
    await eventually(async () => (await at.client.get(jobId)).state === 'queued');
    expect(pids.filter(isAlive)).toEqual([]);
    expect(runFolders(host)).toEqual([]);
    await eventually(() => !own.some(isAlive));
    expect(await second).toMatchObject({ code: 7, stderr: expect.stringContaining('another agent uses') });
    expect(others.filter(isAlive)).toEqual(others);
  });

  it.concurrent('replaces a killed guard, and returns jobs only after the new one has cleaned up', async ({
    onTestFinished,
  }) => {
    const host = await at
      .host(onTestFinished)
      .configure({ guarded: sh(FAMILY) })
      .start();
    const { jobId } = await at.client.submit('guarded', '', ONCE);
    const pids = await host.lines('pids', 3);
    const findGuard = (): number | undefined =>
      childrenOf(host.pid).find((pid) => procFile(pid, 'cmdline').includes('gearmesh-guard'));
    const first = findGuard()!;
    process.kill(first, 'SIGKILL');
    await eventually(() => (findGuard() ?? first) !== first);
    // The answer of the launcher follows its message about the new guard.
    expect(await host.reload()).toBe('');
    const second = findGuard()!;
    process.kill(second, 'SIGSTOP');
    host.signal('SIGKILL');
    await eventually(() => host.log.includes('stopping;'));
    const { state } = await at.client.get(jobId);
    process.kill(second, 'SIGCONT');
    expect(state).toBe('running');
    await eventually(async () => (await at.client.get(jobId)).state === 'queued');
    expect(pids.filter(isAlive)).toEqual([]);
    expect(host.log).toContain('the guard ended (SIGKILL)');
  });

  it.concurrent('rule: start from the main thread - the kernel ends a command with its launcher, and the next start ends the rest', async ({
    onTestFinished,
  }) => {
    const host = await at
      .host(onTestFinished)
      .configure({ total: sh(FAMILY) })
      .start();
    // On Linux, each thread has a niceness of its own, and a process inherits that of the thread that has forked it.
    const niceness = getPriority(host.pid) + (getPriority(host.pid) < 19 ? 1 : -1);
    setPriority(host.pid, niceness);
    const result = at.text('total', '', RETRY);
    const pids = await host.lines('pids', 3);
    const threads = readdirSync(`/proc/${host.pid}/task`).map(Number);
    expect(threads.filter((thread) => getPriority(thread) === niceness)).toEqual([host.pid]);
    expect(getPriority(Number(pids[2]))).toBe(niceness);
    host.signal('SIGSTOP');
    for (const pid of childrenOf(host.pid)) if (String(pid) !== pids[2]) process.kill(pid, 'SIGKILL');
    host.signal('SIGKILL');
    await eventually(() => !isAlive(pids[2]!));
    expect(pids.map(isAlive)).toEqual([true, true, false]);
    await host.start();
    expect(await result).toBe('alone');
  });

  it.concurrent('lets jobs finish on SIGTERM, and releases the others after stop-after or a second signal', async ({
    onTestFinished,
  }) => {
    const stubborn = 'trap "" TERM; echo $$ >$GEARMESH_FUNCTION; exec sleep 300';
    const host = at.host(onTestFinished).configure(
      {
        finishes: sh('echo >began; until [ -e go ]; do sleep 0.02; done; printf finished'),
        brief: sh(stubborn, { 'stop-after': '100ms' }),
        endless: sh(stubborn),
        charge: sh(stubborn),
      },
      { 'stop-after': '10m', 'kill-after': '100ms' },
    );
    await host.start();
    const result = at.text('finishes');
    const submit = async (name: string): Promise<string> => (await at.client.submit(name, '', ONCE)).jobId;
    const stateOf = async (id: string): Promise<string> => (await at.client.get(id)).state;
    const [brief, endless] = [await submit('brief'), await submit('endless')];
    const pids = [...(await host.lines('brief')), ...(await host.lines('endless'))];
    const charge = await at.client.submit('charge', '', { retry: { atMostOnce: true } });
    await host.lines('charge');
    await host.lines('began');
    const own = childrenOf(host.pid);
    host.signal('SIGTERM');
    await eventually(async () => (await stateOf(brief)) === 'queued');
    expect(pids.map(isAlive)).toEqual([false, true]);
    const late = await submit('finishes');
    host.write('shared/go', '');
    expect(await result).toBe('finished');
    host.signal('SIGINT');
    expect(await host.exited).toBe(0);
    expect([await stateOf(endless), await stateOf(late)]).toEqual(['queued', 'queued']);
    expect(await at.client.get(charge.jobId)).toMatchObject({
      state: 'failed',
      error: { code: 'INTERRUPTED' },
    });
    expect([...own.filter(isAlive), ...runFolders(host)]).toEqual([]);
  });

  it('loses no job and leaves no process under load when the agent process, the launcher and a node are killed', async () => {
    // Each process holds a shared lock on the file "all", so the lock shows processes that have recorded nothing yet.
    const spread = 'exec 8<all; flock -s 8; sleep 300 & a=$!; b=$(setsid sleep 300 >/dev/null & echo $!)';
    const command = `exec 9>>$GEARMESH_JOB_ID; flock -n 9 || exit 65; ${spread}; sleep 0.02; cat; kill $a $b`;
    const loop = `${spread}; echo ready >&3; while read -r job; do p=$(head -c 6); printf 'done 6\\n%s' $p >&3; done`;
    const entries = {
      ...Object.fromEntries(['nobody', 'daemon', 'bin'].map((as) => [as, sh(command, { as, 'at-once': 2 })])),
      kept: sh(loop, { keep: true, 'at-once': 2 }),
    };
    const host = at.host().configure(entries);
    const lock = host.write('shared/all', '');
    const isLocked = (): boolean => spawnSync('flock', ['-n', lock, 'true']).status !== 0;
    await host.start();
    let next = 100_000;
    let done = 0;
    let repeated = 0;
    let isLoading = true;
    const names = Object.keys(entries);
    const load = Promise.all(
      [...names, ...names, ...names].map(async (name) => {
        while (isLoading) {
          const payload = String(next++);
          const result = await at.client.run(name, payload, RETRY).result;
          expect(await result.text()).toBe(payload);
          if (name !== 'kept') done++;
          if (result.attempt > 1) repeated++;
        }
      }),
    );
    const progress = (goal = done + 18): Promise<unknown> =>
      Promise.race([load, eventually(() => done >= goal)]);
    const killAgentProcess = async (): Promise<unknown> =>
      process.kill((await host.status()).agent_pid, 'SIGKILL');
    try {
      await progress();
      expect(isLocked()).toBe(true);
      await killAgentProcess();
      await progress();
      const { agent_pid } = await host.status();
      host.signal('SIGKILL');
      await eventually(() => !isAlive(agent_pid) && !isLocked());
      await host.start();
      await progress();
      await at.cluster.node((await host.status()).node).end('SIGKILL');
      await progress();
      await killAgentProcess();
      await progress();
    } finally {
      isLoading = false;
    }
    await load;
    expect(repeated).toBeGreaterThan(0);
    host.signal('SIGTERM');
    expect(await host.exited).toBe(0);
    expect([isLocked(), runFolders(host)]).toEqual([false, []]);
  });
});

describe.skipIf(lacks())('without a connection (tested only as root)', () => {
  const at = new Fixture({ flags: ['--workers-session-grace-ms', '1s'] });

  it('kills its commands after the grace period, and can be stopped', { tags: 'long' }, async () => {
    const host = await at
      .host()
      .configure({ cut: sh(FAMILY) })
      .start();
    await at.client.submit('cut', '');
    const pids = await host.lines('pids', 3);
    await at.cluster.node('n1').end('SIGKILL');
    await eventually(() => !pids.some(isAlive));
    expect((await host.status()).state).toBe('connecting');
    host.signal('SIGTERM');
    expect(await host.exited).toBe(0);
  });
});
