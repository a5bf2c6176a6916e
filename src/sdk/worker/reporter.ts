import type { EventEmitter } from 'node:events';
import type { GearmeshError } from '../../shared/model/errors.js';
import { FailurePrinter } from './failure-printer.js';
import { asError } from './thrown.js';
import type { JobReport, SessionReport, WorkerEvents } from './types.js';

/** Emits the events of a worker. Prints failures and errors that have no listener. */
export class Reporter {
  readonly #emitter: EventEmitter<WorkerEvents>;
  readonly #name: string;
  readonly #printer: FailurePrinter;
  readonly #printsFailures: boolean | undefined;
  /** Reason of the latest warning. '' after a session was opened. */
  #lastWarning = '';

  constructor(emitter: EventEmitter<WorkerEvents>, name: string, printsFailures: boolean | undefined) {
    this.#emitter = emitter;
    this.#name = name;
    this.#printer = new FailurePrinter(name);
    this.#printsFailures = printsFailures;
  }

  session(report: SessionReport): void {
    if (report.type === 'closed') this.#printer.flush();
    this.#safely(() => this.#emitter.emit('session', report));
    if (report.type === 'opened' || report.type === 'resumed') this.#lastWarning = '';
  }

  job(report: JobReport): void {
    const hasListener = this.#emitter.listenerCount('job') > 0;
    if (hasListener) this.#safely(() => this.#emitter.emit('job', report));
    if (this.#printsFailures ?? !hasListener) this.#printer.print(report);
  }

  /** Emits `error`. Without a listener, emits a process warning, unless the previous warning had the same reason. */
  error(error: Error): void {
    if (this.#emitter.listenerCount('error') > 0) {
      queueMicrotask(() => this.#emitter.emit('error', error));
      return;
    }
    const reason = (error as Partial<GearmeshError>).reason ?? error.message;
    if (reason !== this.#lastWarning)
      process.emitWarning(`worker ${this.#name}: ${error.message}`, 'GearmeshWarning');
    this.#lastWarning = reason;
  }

  /** Warns of a handler that outlasts its attempt. This is no `error` event, because the worker is in order. */
  handler(job: { readonly id: string; readonly function: string }, what: string): void {
    const problem = `job ${job.id} of ${job.function} ${what}`;
    process.emitWarning(
      `worker ${this.#name}: ${problem}: end a handler when its signal is aborted`,
      'GearmeshWarning',
    );
  }

  /** Calls the listeners of an event. If one throws, its error is reported and the worker continues. */
  #safely(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.error(asError(error));
    }
  }
}
