import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { serveRegistry } from '../../../server/metrics/metrics-port.js';
import type { Address } from '../../../shared/base/wire/address.js';
import type { AgentStatus, FunctionStatus, GearmanStatus, ProgramStatus } from './status.js';

type Sample = readonly [labels: Record<string, string>, value: number];
type Read = (status: AgentStatus) => Sample[];

const PREFIX = 'gearmesh_agent_';
const BUCKETS = [0.001, 0.005, 0.025, 0.1, 0.5, 2, 10, 60, 600, 3_600];
const OUTCOMES = ['succeeded', 'failed', 'released', 'lost'] as const;

function byFunction(read: (one: FunctionStatus) => number): Read {
  return ({ functions }) => functions.map((one) => [{ function: one.name }, read(one)]);
}

function byProgram(read: (one: ProgramStatus) => number): Read {
  return ({ programs }) => programs.map((one) => [{ program: one.name }, read(one)]);
}

function ofPort(read: (port: GearmanStatus) => number): Read {
  return ({ gearman }) => (gearman === null ? [] : [[{}, read(gearman)]]);
}

/** Metrics that are read from the status. Names that end in `_total` are counters. */
const FROM_STATUS: Readonly<Record<string, readonly [help: string, read: Read]>> = {
  connected: ['1 while the session has a connection.', (status) => [[{}, Number(status.node !== '')]]],
  reload_failed: [
    '1 if the latest reload failed.',
    (status) => [[{}, Number(status.reload_problems.length > 0)]],
  ],
  refused_entries: [
    'Functions and programs that have failed their checks and do not run.',
    (status) => [[{}, status.refused.length]],
  ],
  restarts_total: ['Restarts of the agent process.', (status) => [[{}, status.restarts]]],
  function_ready: [
    '1 if the state of the function is ready.',
    byFunction((one) => Number(one.state === 'ready')),
  ],
  at_once: ['Configured number of concurrent jobs.', byFunction((one) => one.at_once)],
  running_jobs: ['Jobs that have a process.', byFunction((one) => one.running)],
  processes: ['Running commands, or current copies.', byFunction((one) => one.processes)],
  pauses_total: ['Pauses of the function on this host.', byFunction((one) => one.pauses)],
  copy_restarts_total: ['Copies that were replaced, except by a reload.', byFunction((one) => one.restarts)],
  attempts_total: [
    'Ended attempts, by outcome.',
    ({ functions }) =>
      functions.flatMap((one) =>
        OUTCOMES.map((outcome): Sample => [{ function: one.name, outcome }, one[outcome]]),
      ),
  ],
  program_crashing: [
    '1 while a copy has failed and no successor is ready.',
    byProgram((one) => Number(one.state === 'crashing')),
  ],
  program_wanted_copies: ['Copies that should run.', byProgram((one) => one.wanted_copies)],
  program_ready_copies: [
    'Copies that are ready.',
    byProgram((one) => one.copies.filter(({ state }) => state === 'running').length),
  ],
  program_old_copies: [
    'Copies that finish a job or have got the stop signal.',
    byProgram((one) => one.copies.filter(({ state }) => state === 'draining' || state === 'stopping').length),
  ],
  program_exits_total: ['Copies that have exited normally.', byProgram((one) => one.exits)],
  program_crashes_total: ['Copies that have failed.', byProgram((one) => one.crashes)],
  program_recycled_total: [
    'Copies that were replaced for their memory or age.',
    byProgram((one) => one.recycled),
  ],
  gearman_connections: ['Connections to the local Gearman port.', ofPort((port) => port.connections)],
  gearman_rejected_total: ['Connections of users without permission.', ofPort((port) => port.rejected)],
  gearman_failing: [
    '1 after an error of a connection to a node, until a node answers.',
    ofPort((port) => Number(port.error !== '')),
  ],
};

export class AgentMetrics {
  readonly #registry = new Registry();
  readonly #waits = this.#histogram(
    'wait_seconds',
    'Time for which an assigned job waited for a free process.',
  );
  readonly #runs = this.#histogram('run_seconds', 'Duration of an attempt, without its waiting time.');

  constructor(status: () => AgentStatus) {
    for (const [name, [help, read]] of Object.entries(FROM_STATUS)) {
      const options = {
        name: PREFIX + name,
        help,
        labelNames: name.startsWith('program_') ? ['program'] : ['function', 'outcome'],
        registers: [this.#registry],
        collect(): void {
          metric.reset();
          for (const [labels, value] of read(status())) metric.inc(labels, value);
        },
      };
      const metric: Counter | Gauge = name.endsWith('_total') ? new Counter(options) : new Gauge(options);
    }
  }

  observe(name: string, waitSeconds: number, runSeconds: number): void {
    this.#waits.observe({ function: name }, waitSeconds);
    this.#runs.observe({ function: name }, runSeconds);
  }

  /** Serves `/metrics`. Rejects if the address cannot be used. */
  async listen(address: Address): Promise<void> {
    await serveRegistry(address, async () => this.#registry);
  }

  #histogram(name: string, help: string): Histogram {
    return new Histogram({
      name: PREFIX + name,
      help,
      labelNames: ['function'],
      buckets: BUCKETS,
      registers: [this.#registry],
    });
  }
}
