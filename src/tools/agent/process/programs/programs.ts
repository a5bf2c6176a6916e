import { lstat } from 'node:fs/promises';
import { log } from '../../launcher/log.js';
import type { ProgramPlan } from '../../launcher/messages.js';
import type { RelayedWorker } from '../gearman/relayed-worker.js';
import type { LauncherLink } from '../launcher-link.js';
import type { ProgramStatus } from '../status.js';
import { memoryBySession } from './memory.js';
import { Program } from './program.js';

type ProgramCommand = 'start' | 'stop' | 'restart';

/** A reload of several programs. Each problem begins with the name of its program. */
export interface Reload {
  readonly settled: Promise<unknown>;
  problems(): string[];
  abort(): void;
  commit(): Promise<string[]>;
}

const CHECK_MS = 500;
/** Memory is measured at every tenth check, because that reads the status of all processes. */
const CHECKS_PER_MEASUREMENT = 10;

/** The programs of the host. */
export class Programs {
  readonly #link: LauncherLink;
  readonly #reload: (name: string) => void;
  /** The programs of the file. */
  readonly #current = new Map<string, Program>();
  /** Programs that a reload is about to add, or has removed. */
  readonly #others = new Set<Program>();
  /** Identity of each path in `reload-on` at the latest check; '' if it was missing. */
  readonly #seen = new Map<string, string>();
  #isStopping = false;

  /** `reload` is called when the `reload-on` of a program has changed. */
  constructor(link: LauncherLink, plans: readonly ProgramPlan[], reload: (name: string) => void) {
    this.#link = link;
    this.#reload = reload;
    for (const plan of plans) this.#current.set(plan.name, new Program(link, plan));
  }

  get all(): Program[] {
    return [...this.#current.values()];
  }

  /** `wanted` overrides `autostart`. */
  start(wanted: ReadonlyMap<string, boolean>): void {
    for (const [name, program] of this.#current)
      if (wanted.get(name) ?? program.plan.autostart) void program.start();
    void this.#watch(0);
  }

  /** Resolves when no copy is left. With `urgentMs`, the stop signal comes at once, and SIGKILL at the latest after this time. */
  async stop(urgentMs?: number): Promise<void> {
    this.#isStopping = true;
    const programs = [...this.all, ...this.#others];
    const stopped = programs.map((program) => program.stop());
    if (urgentMs !== undefined)
      for (const { copies } of programs) for (const { run } of copies) run.end(urgentMs);
    await Promise.all(stopped);
  }

  /** Resolves with the problems, when the programs have ended or are ready. An unknown name prevents the whole command. */
  async control(command: ProgramCommand, names: readonly string[]): Promise<string[]> {
    const unknown = names.filter((name) => !this.#current.has(name));
    if (unknown.length > 0) return unknown.map((name) => `this agent has no program "${name}"`);
    const problems = await Promise.all(names.map((name) => this.#control(command, name)));
    return problems.flat();
  }

  /** `ofFile`: all programs of a file that was read. The commit stops the others. */
  prepare(plans: readonly ProgramPlan[], ofFile?: readonly ProgramPlan[]): Reload {
    const parts = plans.map((plan) => {
      const known = this.#current.get(plan.name);
      // The copies of a removed program may still hold its port.
      const removed = [...this.#others].find((one) => one.plan.name === plan.name);
      const program = known ?? removed ?? new Program(this.#link, plan);
      if (known === undefined) this.#others.add(program);
      return { name: plan.name, program, replacement: program.prepare(plan, known === undefined) };
    });
    const described = (name: string, problem: string | null): string[] =>
      problem === null ? [] : [`${name}: the new program did not become ready: ${problem}`];
    return {
      settled: Promise.all(parts.map(({ replacement }) => replacement.settled)),
      problems: () => parts.flatMap(({ name, replacement }) => described(name, replacement.problem())),
      abort: () => {
        for (const { replacement } of parts) replacement.abort();
      },
      commit: async () => {
        if (ofFile !== undefined) this.#keepOnly(ofFile);
        const results = parts.map(async ({ name, program, replacement }) => {
          this.#current.set(name, program);
          this.#others.delete(program);
          return described(name, await replacement.commit());
        });
        return (await Promise.all(results)).flat();
      },
    };
  }

  async assign(worker: RelayedWorker, inode: number): Promise<void> {
    if (this.#current.size + this.#others.size === 0) return;
    const run = await this.#link.holderOf(inode);
    for (const { copies } of [...this.all, ...this.#others])
      for (const copy of copies) if (copy.run === run) copy.adopt(worker);
  }

  status(): ProgramStatus[] {
    const others = [...this.#others].filter(({ copies }) => copies.size > 0);
    return [...this.all, ...others].map((program) => program.status());
  }

  async #control(command: ProgramCommand, name: string): Promise<string[]> {
    const program = this.#current.get(name)!;
    log(`${name}: ${command} requested`);
    if (command === 'stop') this.#link.send({ type: 'wanted', program: name, isWanted: false });
    const stopped = command === 'start' ? undefined : program.stop();
    const { stops } = program;
    await stopped;
    if (command === 'stop') return [];
    // A later stop, also by a reload that removes the program, takes precedence.
    if (this.#isStopping || program.stops !== stops) return [`${name}: the program was stopped`];
    const problem = await program.start();
    return problem === null ? [] : [`${name}: the program did not become ready: ${problem}`];
  }

  #keepOnly(plans: readonly ProgramPlan[]): void {
    for (const [name, program] of this.#current) {
      if (plans.some((plan) => plan.name === name)) continue;
      this.#current.delete(name);
      this.#others.add(program);
      void program.stop(Infinity);
    }
  }

  async #watch(round: number): Promise<void> {
    const isMeasured =
      round % CHECKS_PER_MEASUREMENT === 0 && this.all.some(({ plan }) => plan.recycle.bytes !== undefined);
    const memory = isMeasured ? memoryBySession() : undefined;
    for (const program of this.all) void program.recycle(memory);
    for (const path of new Set(this.all.flatMap(({ plan }) => plan.reloadOn ?? []))) await this.#check(path);
    setTimeout(() => void this.#watch(round + 1), CHECK_MS);
  }

  /** A missing path causes no reload: a deployment may remove a link before it creates the next one. */
  async #check(path: string): Promise<void> {
    const status = await lstat(path).catch(() => undefined);
    const identity = status === undefined ? '' : `${status.ino} ${status.mtimeMs}`;
    const before = this.#seen.get(path) ?? identity;
    this.#seen.set(path, identity || before);
    if (identity === '' || identity === before) return;
    for (const { plan } of this.all) if (plan.reloadOn === path) this.#reload(plan.name);
  }
}
