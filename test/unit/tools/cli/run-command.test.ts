import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { CommandRun } from '../../../../src/tools/cli/run-command.js';
import { runCommand } from '../../../../src/tools/cli/run-command.js';

async function* chunks(...parts: Uint8Array[]): AsyncGenerator<Uint8Array, void, undefined> {
  yield* parts;
}

/** Runs a command to its end and returns its complete output. */
async function run(o: CommandRun) {
  const command = runCommand(o);
  const output: Uint8Array[] = [];
  for await (const chunk of command.output) output.push(chunk);
  return { ...(await command.result), output: Buffer.concat(output) };
}

const options = (script: string, more: Partial<CommandRun> = {}): CommandRun => ({
  command: process.execPath,
  args: ['-e', script],
  input: chunks(Buffer.from('Hello')),
  environment: process.env,
  signal: new AbortController().signal,
  killGraceMs: 10_000,
  log: () => {},
  job: { inputs: () => expect.unreachable() },
  ...more,
});
const node = (script: string, more: Partial<CommandRun> = {}) => run(options(script, more));

test('a command gets its input and returns its output', async () => {
  const result = await node("process.stdin.on('data', (d) => process.stdout.write(String(d).toUpperCase()))");
  expect(result).toMatchObject({ code: 0, signal: null, errorTail: '' });
  expect(result.output.toString()).toBe('HELLO');
});

test('the result contains the exit code and the end of standard error', async () => {
  const result = await node("process.stderr.write('x'.repeat(5000) + ' bad luck\\n'); process.exitCode = 65");
  expect(result.code).toBe(65);
  expect(result.errorTail).toHaveLength(4_095);
  expect(result.errorTail.endsWith('x bad luck')).toBe(true);
});

test('a command that does not read its input can succeed', async () => {
  const result = await node('process.exit(0)', {
    input: chunks(Buffer.alloc(1_000_000), Buffer.alloc(1_000_000)),
  });
  expect(result.code).toBe(0);
});

test('aborting the signal terminates the command', async () => {
  const stop = new AbortController();
  const running = node('setInterval(() => {}, 1000)', { signal: stop.signal });
  stop.abort();
  expect((await running).signal).toBe('SIGTERM');
});

test('a command that ignores SIGTERM is killed after the grace period', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-run-'));
  const ready = join(directory, 'ready');
  const stop = new AbortController();
  const script = `process.on('SIGTERM', () => {});
    setInterval(() => {}, 1000);
    require('node:fs').writeFileSync(${JSON.stringify(ready)}, '');`;
  const running = node(script, { signal: stop.signal, killGraceMs: 50 });
  await expect.poll(() => existsSync(ready), { timeout: 10_000 }).toBe(true);
  stop.abort();
  expect((await running).signal).toBe('SIGKILL');
  rmSync(directory, { recursive: true });
});

test('children of the command are terminated with it', async () => {
  const stop = new AbortController();
  const running = run(
    options('', { command: '/bin/sh', args: ['-c', 'sleep 30 | cat'], signal: stop.signal }),
  );
  stop.abort();
  expect(await running).toMatchObject({ signal: 'SIGTERM' });
});

test('a command that exits with 0 because it is terminated has not succeeded', async () => {
  const stop = new AbortController();
  const args = ['-c', 'trap "echo half; exit 0" TERM; echo ready >&2; sleep 30 & wait'];
  const ended = await run(
    options('', { command: '/bin/sh', args, signal: stop.signal, log: () => stop.abort() }),
  );
  expect(ended).toMatchObject({ code: null, signal: 'SIGTERM' });
});

const isAlive = (pid: number): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

/** Options of a shell command that fails and leaves a process behind, which keeps all pipes open. */
const leaving = (prefix: string, more: Partial<CommandRun> = {}): CommandRun =>
  options('', {
    command: '/bin/sh',
    args: ['-c', `${prefix} sleep 300 <&0 & echo $! >&2; head -c 3000000 /dev/zero; echo done; exit 1`],
    ...more,
  });

const shell = (script: string, more: Partial<CommandRun> = {}): CommandRun =>
  options('', { command: '/bin/sh', args: ['-c', script], ...more });

test('a successful run includes the work and the output of its background processes', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-run-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const silent = await run(shell(`(sleep 0.3; : >${directory}/done) >/dev/null 2>&1 &`));
  expect([silent.code, existsSync(join(directory, 'done'))]).toEqual([0, true]);
  const detached = await node(`console.log('early');
    child_process.spawn('/bin/sh', ['-c', 'sleep 0.3; echo late'], { detached: true, stdio: 'inherit' }).unref();`);
  expect([detached.code, String(detached.output)]).toEqual([0, 'early\nlate\n']);
});

test('a run that is terminated during its background work has failed', async () => {
  const command = runCommand(
    shell('(while kill -0 $$ 2>/dev/null; do sleep 0.01; done; sleep 0.2; echo; sleep 300) &'),
  );
  for await (const _ of command.output) command.end();
  expect(await command.result).toMatchObject({ code: null, signal: 'SIGTERM' });
});

test('a run ends when the command fails, and its background processes are terminated', async () => {
  const result = await run(leaving(''));
  expect(result.code).toBe(1);
  expect(result.output).toHaveLength(3_000_005);
  expect(result.output.subarray(-5).toString()).toBe('done\n');
  await expect.poll(() => isAlive(Number(result.errorTail)), { timeout: 10_000 }).toBe(false);
});

test('a background process that ignores SIGTERM is killed after the grace period', async () => {
  const result = await run(leaving("trap '' TERM;", { killGraceMs: 50 }));
  await expect.poll(() => isAlive(Number(result.errorTail)), { timeout: 10_000 }).toBe(false);
});

test.each([
  ['the command is terminated', 'wait', 'ready\ntidy'],
  ['the command has exited', 'until [ -e ready ]; do sleep 0.01; done; exit 1', 'ready'],
  ['the output is no longer read', 'echo more; wait', 'ready\ntidy'],
])('a child can print while it handles SIGTERM after %s', async (reason, rest, errorTail) => {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-run-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const exists = (name: string) => expect.poll(() => existsSync(join(directory, name)), { timeout: 30_000 });
  // The child prints only after the exit of its parent was handled.
  const tidy = 'until [ -e go ]; do sleep 0.01; done; echo out; echo tidy >&2; : >done; exit';
  // The subshell reports readiness itself: until it has reset the inherited trap, it would lose the signal.
  const child = `trap ": >term; ${tidy}" TERM; (echo ready >&2; : >ready; exec sleep 300) & wait`;
  const args = ['-c', `cd "$0"; sh -c '${child}' & ${rest}`, directory];
  const command = runCommand(options('', { command: '/bin/sh', args, killGraceMs: 60_000 }));
  await exists('ready').toBe(true);
  if (reason.includes('output')) for await (const _ of command.output) break;
  if (reason.includes('exited')) await command.result;
  command.end();
  await exists('term').toBe(true);
  await sleep(100);
  writeFileSync(join(directory, 'go'), '');
  await exists('done').toBe(true);
  expect((await command.result).errorTail).toBe(errorTail);
});

test('a failed run does not wait for processes outside of its process group or for stalled input', async () => {
  async function* stalled(): AsyncGenerator<Uint8Array, void, undefined> {
    yield Buffer.from('first');
    await new Promise(() => {});
  }
  const result = await run(leaving('setsid', { input: stalled() }));
  expect(result.output).toHaveLength(3_000_005);
  const left = Number(result.errorTail);
  if (isAlive(left)) process.kill(left, 'SIGKILL');
});

test('input and output are streamed with backpressure', async () => {
  let given = 0;
  async function* endless(): AsyncGenerator<Uint8Array, void, undefined> {
    for (;;) {
      given += 100_000;
      yield Buffer.alloc(100_000, 'y');
    }
  }
  const command = runCommand(options('process.stdin.pipe(process.stdout)', { input: endless() }));
  const output = command.output[Symbol.asyncIterator]();
  let taken = 0;
  while (taken < 5_000_000) taken += (await output.next()).value.length;
  // The bound allows for the buffers of the pipes and streams, including those inside the command.
  expect(given - taken).toBeLessThan(2_000_000);
  command.end();
  await output.return?.();
  expect((await command.result).signal).toBe('SIGTERM');
});

test('a command whose input fails is terminated, and the run rejects with the error of the input', async () => {
  async function* broken(): AsyncGenerator<Uint8Array, void, undefined> {
    yield Buffer.from('half');
    throw new Error('the payload is gone');
  }
  const running = node("process.stdin.resume(); process.on('SIGTERM', () => process.exit(0))", {
    input: broken(),
  });
  await expect(running).rejects.toThrow('the payload is gone');
});

test('a command that does not exist fails', async () => {
  const { code } = await node('', { command: '/nowhere/at-all', environment: {} }).catch((error) => error);
  expect(code).toBe(process.platform === 'linux' ? 127 : 'ENOENT');
});

test('a command gets variables with any name, and no others', async () => {
  const environment = { 'a.b': '$(c) "d"\ne', '-f': '', G: 'h' };
  const { output } = await node('console.log(JSON.stringify(process.env))', { environment });
  expect(JSON.parse(String(output))).toMatchObject(environment);
  expect(String(output)).not.toContain('gearmesh_');
});

test.runIf(process.platform === 'linux').each([
  ['kill -32 $$', 160, null],
  ['kill -40 $$', 168, null],
  ['kill -40 0', 160, null],
  ['kill -SEGV $$', 139, 'SIGSEGV'],
  ['exit 160', 160, null],
  ['exit 128', 128, null],
  ['trap "" TERM; kill 0', 0, null],
])('the end of "%s" is the code %i and the signal %s', async (script, code, signal) => {
  const result = await run(shell(script, { environment: { 'a.b': 'c' } }));
  expect(result).toMatchObject({ code, signal, errorTail: '' });
});
