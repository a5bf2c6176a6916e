/** Control groups of version 2: one for each run, below the cgroup that was delegated to the launcher. */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Limits } from './file-format.js';
import { ifPossible } from './tools.js';

const MOUNT = '/sys/fs/cgroup';
const CONTROLLERS = ['memory', 'pids', 'cpu'];
const CPU_PERIOD_US = 100_000;

export interface CgroupTree {
  readonly folder: string;
  readonly controllers: readonly string[];
}

function words(folder: string, file: string): string[] {
  return ifPossible(() => readFileSync(join(folder, file), 'utf8').match(/\S+/g)) ?? [];
}

/** Returns the controllers that a cgroup offers, by default those of the host. */
export function controllersOf(folder = MOUNT): string[] {
  return words(folder, 'cgroup.controllers').filter((name) => CONTROLLERS.includes(name));
}

export function ownCgroup(): string {
  const path = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  if (path === undefined) throw new Error('this host does not use cgroup v2');
  return join(MOUNT, path);
}

/** Prepares a delegated cgroup for the cgroups of runs. Throws if that is impossible. */
export function takeCgroup(folder: string): CgroupTree {
  // The root cgroup of a host, which is never delegated, lacks this file.
  if (words(folder, 'cgroup.type').length === 0)
    throw new Error(`${folder} is not a delegated cgroup of version 2`);
  // The kernel enables controllers for the children of a cgroup only if the cgroup itself has no process.
  mkdirSync(join(folder, 'self'), { recursive: true });
  for (const pid of words(folder, 'cgroup.procs'))
    ifPossible(() => writeFileSync(join(folder, 'self/cgroup.procs'), pid));
  const controllers = controllersOf(folder);
  writeFileSync(join(folder, 'cgroup.subtree_control'), controllers.map((name) => `+${name}`).join(' '));
  return { folder, controllers };
}

export class RunCgroup {
  readonly #folder: string;
  readonly #controllers: readonly string[];

  constructor(tree: CgroupTree, marker: string) {
    this.#folder = join(tree.folder, marker);
    this.#controllers = tree.controllers;
  }

  /** Creates the cgroup and moves a process into it. Throws if a limit cannot be set. */
  enter(pid: number, { memory, processes, cpu }: Limits): void {
    mkdirSync(this.#folder);
    if (memory !== undefined && this.#controllers.includes('memory')) {
      this.#write('memory.max', memory);
      this.#write('memory.oom.group', 1);
      // The file is missing if the kernel does not count swap.
      ifPossible(() => this.#write('memory.swap.max', 0));
    }
    if (processes !== undefined && this.#controllers.includes('pids')) this.#write('pids.max', processes);
    if (cpu !== undefined && this.#controllers.includes('cpu')) {
      this.#write('cpu.max', `${(cpu * CPU_PERIOD_US) / 100} ${CPU_PERIOD_US}`);
    }
    this.#write('cgroup.procs', pid);
  }

  /** A process of another PID namespace is listed as 0, and left out. */
  get pids(): number[] {
    return words(this.#folder, 'cgroup.procs')
      .map(Number)
      .filter((pid) => pid > 0);
  }

  /** Sends SIGKILL to all processes. Returns false if there was none. */
  kill(): boolean {
    if (this.#count('cgroup.events', 'populated') === 0) return false;
    try {
      this.#write('cgroup.kill', 1);
    } catch {
      // Linux has this file since 5.14.
      for (const pid of this.pids) ifPossible(() => process.kill(pid, 'SIGKILL'));
    }
    return true;
  }

  get wasOutOfMemory(): boolean {
    return this.#count('memory.events', 'oom_kill') > 0;
  }

  remove(): void {
    ifPossible(() => rmdirSync(this.#folder));
  }

  #count(file: string, key: string): number {
    const all = words(this.#folder, file);
    return all.includes(key) ? Number(all[all.indexOf(key) + 1]) : 0;
  }

  #write(file: string, value: number | string): void {
    writeFileSync(join(this.#folder, file), String(value));
  }
}
