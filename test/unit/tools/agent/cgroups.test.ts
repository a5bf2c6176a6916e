/** Checks the names and contents of the files in an ordinary folder. It does not show that a kernel enforces the limits. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RunCgroup, takeCgroup } from '../../../../src/tools/agent/launcher/cgroups.js';

test('the launcher moves into a leaf, and writes the limits of a run', () => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-cgroup-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text);
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  expect(() => takeCgroup(folder)).toThrow('not a delegated cgroup');
  write('cgroup.type', 'domain\n');
  write('cgroup.controllers', 'cpuset cpu io memory pids\n');
  // Both numbers are above the largest process id of Linux.
  write('cgroup.procs', '5000001\n');
  const run = new RunCgroup(takeCgroup(folder), 'run');
  expect([read('self/cgroup.procs'), read('cgroup.subtree_control')]).toEqual([
    '5000001',
    '+cpu +memory +pids',
  ]);

  run.enter(5_000_002, { memory: 1 << 20, processes: 5, cpu: 50 });
  expect(
    Object.fromEntries(readdirSync(join(folder, 'run')).map((name) => [name, read(`run/${name}`)])),
  ).toEqual({
    'cgroup.procs': '5000002',
    'cpu.max': '50000 100000',
    'memory.max': '1048576',
    'memory.oom.group': '1',
    'memory.swap.max': '0',
    'pids.max': '5',
  });
  write('run/cgroup.events', 'populated 1\nfrozen 0\n');
  write('run/memory.events', 'oom 1\noom_kill 0\n');
  expect([run.kill(), read('run/cgroup.kill'), run.wasOutOfMemory]).toEqual([true, '1', false]);
  write('run/cgroup.events', 'populated 0\nfrozen 0\n');
  write('run/memory.events', 'oom 1\noom_kill 2\n');
  expect([run.kill(), run.wasOutOfMemory]).toEqual([false, true]);
});
