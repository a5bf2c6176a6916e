import { randomUUID } from 'node:crypto';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 100;
const TRACE_LINES = 120;

/** The SDK has not done what a scenario waits for. */
export class Omission extends Error {}

/** A check of the rule of the scenario has failed. */
export class Breach extends Error {}

/** One run of a scenario: its waits, its trace, and the things to remove at its end. */
export class Trial {
  /** Namespace of all jobs of this run. */
  readonly namespace = `trial-${randomUUID()}`;
  readonly folder = mkdtempSync(join(tmpdir(), 'gearmesh-conformance-'));
  /** Time limit of each wait, milliseconds. */
  readonly waitMs: number;
  readonly #began = performance.now();
  readonly #trace: string[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  #wakers: (() => void)[] = [];
  #violation: Error | null = null;

  constructor(waitMs: number) {
    this.waitMs = waitMs;
    this.defer(() => rmSync(this.folder, { recursive: true, force: true }));
    const timer = setInterval(() => this.#wake(), POLL_MS);
    this.defer(() => clearInterval(timer));
  }

  /** Adds a line to the trace, and checks the conditions of the waits again. */
  note(what: string, value?: unknown): void {
    const text = value === undefined ? '' : JSON.stringify(value, abridged);
    this.#trace.push(`${String(Math.round(performance.now() - this.#began)).padStart(6)} ${what} ${text}`);
    this.#wake();
  }

  /** Fails the current or the next wait, and the run. */
  violate(message: string): void {
    this.#violation ??= new Error(message);
    this.note(message);
  }

  /** Resolves with the first truthy result of `check`. `what` continues the words "waited in vain for". */
  async until<T>(
    what: string,
    check: () => T | Promise<T>,
    limitMs = this.waitMs,
  ): Promise<Exclude<T, undefined | null | false>> {
    const end = performance.now() + limitMs;
    for (;;) {
      const changed = new Promise<void>((resolve) => this.#wakers.push(resolve));
      this.checkViolations();
      const found = await check();
      if (found) return found as Exclude<T, undefined | null | false>;
      if (performance.now() > end) throw new Omission(`waited in vain for ${what}`);
      await changed;
    }
  }

  /**
   * Runs the checks that state the rule of the scenario, as opposed to its preparation and to other rules. A failed assertion or an
   * omission becomes a `Breach`. Other errors, such as the exit of an adapter, stay as they are.
   */
  async rule<T>(checks: () => T | Promise<T>): Promise<T> {
    try {
      return await checks();
    } catch (cause) {
      const isBreach = cause instanceof Omission || (cause as Error).name === 'AssertionError';
      throw isBreach ? new Breach((cause as Error).message, { cause }) : cause;
    }
  }

  /** Gives the SDK time to do something wrong. */
  observe(ms: number): Promise<void> {
    return sleep(ms);
  }

  checkViolations(): void {
    if (this.#violation !== null) throw this.#violation;
  }

  /** Creates or replaces a file atomically, and returns its path. */
  write(name: string, text: string): string {
    const path = join(this.folder, name);
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return path;
  }

  /** The end of the trace. Each line begins with the milliseconds since the start. */
  get trace(): string {
    return this.#trace.slice(-TRACE_LINES).join('\n');
  }

  /** Registers an action for `close`. The last one runs first. */
  defer(cleanup: () => unknown): void {
    this.#cleanups.unshift(cleanup);
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
  }

  #wake(): void {
    for (const wake of this.#wakers.splice(0)) wake();
  }
}

/** Omits empty fields, and shortens bytes and long texts. */
function abridged(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  if (original instanceof Uint8Array) return original.length === 0 ? undefined : `${original.length} bytes`;
  if (typeof value === 'string' && value.length > 200) return `${value.slice(0, 200)}…`;
  return key !== '' && (!value || (Array.isArray(value) && value.length === 0)) ? undefined : value;
}
