import { FAULT_KINDS, type FaultKind } from '../../simulator/plan.js';
import type { Outcome } from './messages.js';

/**
 * Within this number of seeds, each enabled kind of fault must have had an effect. Otherwise the simulation fails, because that
 * kind is probably not injected correctly.
 */
export const ENOUGH_SEEDS = 200;

/** Sums over all runs. */
export class Tally {
  seeds = 0;
  failed = 0;
  virtualMs = 0;
  cpuMs = 0;
  operations = 0;
  acknowledged = 0;
  readonly faults = new Map<FaultKind, { injected: number; effective: number }>();
  /** Number of times that each state was reached (`STATES` in test/simulator/coverage.ts). */
  readonly states = new Map<string, number>();
  /** Number of seeds that reached each state. */
  readonly seedsWith = new Map<string, number>();
  /** Number of seeds by cluster size. */
  readonly sizes = new Map<number, number>();

  add(outcome: Outcome): void {
    this.seeds += 1;
    if (outcome.violations.length > 0) this.failed += 1;
    this.virtualMs += outcome.virtualMs;
    this.cpuMs += outcome.cpuMs;
    this.operations += outcome.operations;
    this.acknowledged += outcome.acknowledged;
    increase(this.sizes, outcome.plan.nodes, 1);
    for (const kind of outcome.plan.faults) {
      const sum = this.faults.get(kind) ?? { injected: 0, effective: 0 };
      sum.injected += outcome.faults[kind]?.injected ?? 0;
      sum.effective += outcome.faults[kind]?.effective ?? 0;
      this.faults.set(kind, sum);
    }
    for (const [state, times] of Object.entries(outcome.states)) {
      increase(this.states, state, times);
      if (times > 0) increase(this.seedsWith, state, 1);
    }
  }

  /** Enabled kinds of faults that never had an effect. */
  get withoutEffect(): FaultKind[] {
    return FAULT_KINDS.filter((kind) => this.faults.get(kind)?.effective === 0);
  }

  /** Virtual hours simulated per minute of real time. */
  hoursPerMinute(elapsedMs: number): number {
    return this.virtualMs / 3_600_000 / (Math.max(1, elapsedMs) / 60_000);
  }

  /** Virtual minutes simulated per second of CPU time. */
  get minutesPerCpuSecond(): number {
    return this.virtualMs / 60_000 / (Math.max(1, this.cpuMs) / 1_000);
  }

  progress(seedCount: number, elapsedMs: number): string {
    const all = Number.isFinite(seedCount) ? ` of ${seedCount}` : '';
    return (
      `${this.seeds}${all} seeds, ${this.failed} failed, ` +
      `${this.hoursPerMinute(elapsedMs).toFixed(2)} virtual hours per minute, ${Math.round(elapsedMs / 1_000)} s elapsed`
    );
  }

  report(elapsedMs: number): string {
    const sizes = [...this.sizes].sort(([a], [b]) => a - b);
    const lines = [
      `${this.seeds} seeds (${sizes.map(([nodes, seeds]) => `${seeds} with ${nodes} nodes`).join(', ')}), ${this.failed} failed, in ${Math.round(elapsedMs / 1_000)} s`,
      `${(this.virtualMs / 3_600_000).toFixed(2)} virtual hours: ${this.hoursPerMinute(elapsedMs).toFixed(2)} per minute of real time, ${this.minutesPerCpuSecond.toFixed(2)} virtual minutes per second of CPU time`,
      `${this.operations} operations, ${this.acknowledged} acknowledged jobs`,
      '',
      ...table(
        ['fault', 'injected', 'with an effect'],
        FAULT_KINDS.filter((kind) => this.faults.has(kind)).map((kind) => {
          const { injected, effective } = this.faults.get(kind)!;
          return [kind, String(injected), String(effective)];
        }),
      ),
      '',
      ...table(
        ['state', 'times', 'seeds'],
        [...this.states].map(([state, times]) => [
          state,
          String(times),
          String(this.seedsWith.get(state) ?? 0),
        ]),
      ),
    ];
    if (this.withoutEffect.length > 0) {
      lines.push('', `kinds of faults without any effect: ${this.withoutEffect.join(', ')}`);
    }
    return `${lines.join('\n')}\n`;
  }
}

function increase<K>(map: Map<K, number>, key: K, times: number): void {
  map.set(key, (map.get(key) ?? 0) + times);
}

/** Formats a table. The first column is aligned to the left, the others to the right. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const all = [head, ...rows];
  const widths = head.map((_, column) => Math.max(...all.map((row) => row[column]!.length)));
  return all.map((row) =>
    row
      .map((cell, column) => (column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!)))
      .join('  ')
      .trimEnd(),
  );
}
