/** Goal: `gearmesh agent` and `gearmesh work` lose neither the output of a command nor track of its processes. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { CliProcess } from '../support/cli.js';
import { Fixture } from './fixture.js';
import { eventually, type Host, LONG_GRACE, lacks, ONCE, sh } from './host.js';

const MIB = 1 << 20;
const EVAL = 'eval "$(cat)"';

describe.skipIf(lacks())('the output and the processes of commands (tested only as root)', () => {
  const at = new Fixture({ flags: ['--limits-blob-bytes-max', '2MiB', ...LONG_GRACE] });

  /** Starts `gearmesh work` with a command that runs the payload as a script. */
  function work(name: string, ...flags: string[]): CliProcess {
    const endpoint = at.cluster.endpoints[0]!;
    const worker = new CliProcess(['work', name, '--endpoint', endpoint, ...flags, '--', 'sh', '-c', EVAL]);
    onTestFinished(async () => void (await worker.stop()));
    return worker;
  }

  /** Runs the functions `NAME-agent` and `NAME-work`. */
  function both(name: string, more: Record<string, object> = {}): Promise<Host> {
    work(`${name}-work`);
    return at
      .host()
      .configure({ [`${name}-agent`]: sh(EVAL), ...more })
      .start();
  }

  async function attemptOf(name: string, script: string) {
    const { jobId } = await at.client.submit(name, script, { ...ONCE, resultRetentionMs: 600_000 });
    await eventually(async () => ['failed', 'succeeded'].includes((await at.client.get(jobId)).state));
    return (await at.client.get(jobId, { view: 'full' })).attempts![0]!;
  }

  it('accepts results up to a limit that was raised while the workers ran', async () => {
    const kept = `echo ready >&3; while read -r job; do echo done ${3 * MIB} >&3; head -c 3M /dev/zero >&3; done`;
    await both('large', { 'large-kept': sh(kept, { keep: true }) });
    const worker = new Worker({ endpoints: at.cluster.endpoints, printFailures: false });
    onTestFinished(() => worker.stop({ timeoutMs: 0 }));
    await worker.handle('large-sdk', () => new Uint8Array(3 * MIB)).start();
    const scripts = Object.entries({
      ...{ 'large-agent': 'head -c 3M /dev/zero', 'large-work': 'head -c 3M /dev/zero' },
      ...{ 'large-kept': '', 'large-sdk': '' },
    });
    // A command is stopped at the limit, but a handler has done its work.
    for (const [name, script] of scripts)
      expect(await at.failure(name, script)).toMatchObject(
        name === 'large-sdk' ? { reason: 'INVALID_RESULT' } : { errorCode: 'PAYLOAD_TOO_LARGE', attempt: 1 },
      );
    await at.client.cluster.changeSettings({ blobBytesMax: 4 * MIB });
    for (const [name, script] of scripts) expect((await at.text(name, script)).length).toBe(3 * MIB);
    expect(await at.failure('large-agent', 'exec cat /dev/zero')).toMatchObject({
      errorMessage: `the result is larger than ${4 * MIB} bytes (limits.blob-bytes-max)`,
    });
  });

  it('logs the standard output of a failed command, and the processes that a command leaves', async () => {
    const host = await both('log');
    for (const name of ['log-agent', 'log-work']) {
      expect(await attemptOf(name, 'echo SQLSTATE refused; exit 1')).toMatchObject({
        error: { code: 'EXIT_1', message: 'SQLSTATE refused' },
        log: 'standard output:\nSQLSTATE refused\n',
      });
      const { error, log } = await attemptOf(name, 'printf first >&2; seq 100000; kill -KILL $$');
      expect(error).toMatchObject({ code: 'SIGKILL', message: 'first' });
      expect(log).toMatch(/^first\nstandard output:\n99901\n(\d+\n){98}100000\n$/);
      expect(await attemptOf(name, 'head -c 9 /dev/zero; exit 1')).toMatchObject({
        error: { message: 'exit code 1' },
        log: '',
      });
      expect((await attemptOf(name, 'echo result; sleep 0 | cat')).log).toBe('');
      expect((await attemptOf(name, 'sleep 300 & exit 1')).log).toContain(
        'the command left processes behind',
      );
    }
    await eventually(() => /log-agent \w+\| SQLSTATE refused/.test(host.log));
    await eventually(() => /log-agent \w+\| warning: .* were killed: (sh|sleep) \(\d+\)/.test(host.log));
  });

  it('keeps the slot of "gearmesh work" while a command outlasts its run timeout', {
    tags: 'long',
  }, async () => {
    const host = at.host();
    work('hang', '--concurrency', '1', '--kill-grace', '10m');
    const script = `cd ${host.shared}; trap "" TERM; until [ -e go ]; do echo; sleep 0.05; done`;
    await at.client.submit('hang', script, { ...ONCE, runTimeoutMs: 3_000 });
    const next = at.text('hang', `[ -e ${host.shared}/go ] && echo alone || echo together`);
    const isStuck = async () => (await at.client.queues.get('hang')).stuckSlots === 1;
    await eventually(isStuck).finally(() => host.write('shared/go', ''));
    expect(await next).toBe('alone\n');
  });

  it('returns the job of a stopping "gearmesh work" only after all its processes have ended', async () => {
    const host = at.host();
    const first = work('overlap', '--stop-after', '1ms', '--kill-grace', '10m');
    // The shell exits with 0 at SIGTERM. Its child continues until the file "go" exists.
    const child = 'trap "echo >term" TERM; echo >began; until [ -e go ]; do sleep 0.02; done';
    const script = `cd ${host.shared}; [ -e began ] && { [ -e go ] && echo alone || echo together; exit; }
      trap "exit 0" TERM; sh -c '${child}' & wait`;
    const result = at.text('overlap', script);
    await host.lines('began');
    const second = work('overlap');
    await eventually(() => /connected|session/.test(second.stderr));
    first.child.kill('SIGTERM');
    await host.lines('term');
    // The second worker would take a returned job before this one.
    expect(await at.text('overlap', 'printf later')).toBe('later');
    host.write('shared/go', '');
    expect(await result).toBe('alone\n');
    expect((await first.ended).code).toBe(0);
  });
});
