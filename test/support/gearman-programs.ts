import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type GearmanClient, gearmanTools } from './gearman-clients.js';

export const RUN_MS = 30_000;
export const TOOLS: GearmanClient = {
  name: 'gearman-tools',
  command: ['gearman'],
  environment: {},
  missing: gearmanTools(),
};

let running: ChildProcess[] = [];

/** Returns the name of a client for the title of a test. */
export const title = ({ name, missing }: GearmanClient): string =>
  missing === '' ? name : `${name} (skipped: ${missing})`;

/** Output and exit code of a program. */
export interface Done {
  readonly stdout: string;
  readonly stderr: string;
  readonly code: number | null;
}

/** Starts a program, which runs until `stopAll` at the latest. */
export function start(client: GearmanClient, ...args: string[]): ChildProcess {
  const [program, ...first] = client.command;
  const child = spawn(program!, [...first, ...args], {
    env: { ...process.env, ...client.environment },
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  child.stdin!.on('error', () => {});
  running.push(child);
  return child;
}

/** Runs a program to its end. Kills it after `RUN_MS`. */
export async function run(client: GearmanClient, args: readonly string[], input = ''): Promise<Done> {
  const child = start(client, ...args);
  let stdout = '';
  let stderr = '';
  child.stdout!.on('data', (bytes: Buffer) => {
    stdout += bytes.toString();
  });
  child.stderr!.on('data', (bytes: Buffer) => {
    stderr += bytes.toString();
  });
  child.stdin!.end(input);
  const timer = setTimeout(() => child.kill('SIGKILL'), RUN_MS);
  const [code] = (await once(child, 'close')) as [number | null];
  clearTimeout(timer);
  return { stdout, stderr, code };
}

/** Kills the programs that are still running. */
export async function stopAll(): Promise<void> {
  for (const one of running) {
    if (one.exitCode !== null || one.signalCode !== null) continue;
    const gone = once(one, 'exit');
    one.kill('SIGKILL');
    await gone;
  }
  running = [];
}
