import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Answer, Batching, Command, Event, Request, Step } from './protocol.js';
import type { Program } from './sdk.js';
import type { Trial } from './trial.js';

const START_MS = 120_000;
/** Variables of this process that must not reach an SDK. */
const OWN_VARIABLES = /^GEARMESH_|_proxy$/i;

type EventOf<Is> = Extract<Event, { is: Is }>;

export const base64 = (content: string | Uint8Array): string => Buffer.from(content).toString('base64');

/** A running adapter, as a scenario sees it. */
export class Adapter {
  readonly stderr: string[] = [];
  readonly events: Event[] = [];
  onEvent: (event: Event) => void = () => {};
  readonly #trial: Trial;
  readonly #process: ChildProcessWithoutNullStreams;
  #refs = 0;

  private constructor(trial: Trial, program: Program, environment: Readonly<Record<string, string>>) {
    this.#trial = trial;
    const inherited = Object.entries(process.env).filter(([name]) => !OWN_VARIABLES.test(name));
    const env = { ...Object.fromEntries(inherited), ...program.environment, ...environment };
    // The adapter gets its own process group, so that signals also reach its children.
    const child = spawn(program.command[0]!, program.command.slice(1), { env, detached: true });
    this.#process = child;
    child.stdin.on('error', () => {});
    child.on('error', (error) => trial.violate(`the adapter cannot be started: ${error.message}`));
    child.on('close', (code, signal) => trial.violate(`the adapter has exited with ${code ?? signal}`));
    createInterface(child.stderr).on('line', (line) => {
      this.stderr.push(line);
      trial.note(`stderr ${line.slice(0, 300)}`);
      if (line.includes('WARNING: DATA RACE')) trial.violate('the race detector has found a data race');
    });
    createInterface(child.stdout).on('line', (line) => this.#received(line));
    trial.defer(() => this.signal('SIGKILL'));
  }

  static async start(
    trial: Trial,
    program: Program,
    environment: Readonly<Record<string, string>>,
  ): Promise<Adapter> {
    const adapter = new Adapter(trial, program, { GEARMESH_NAMESPACE: trial.namespace, ...environment });
    await trial
      .until('the event "ready"', () => adapter.find('ready'), START_MS)
      .catch((error: Error) => {
        // This is no omission: an adapter that does not start fails every scenario.
        throw new Error(error.message);
      });
    return adapter;
  }

  send(command: Command): void {
    this.#trial.note('command', command);
    this.#process.stdin.write(`${JSON.stringify(command)}\n`);
  }

  work(concurrency = 4, more: { functions?: string[]; stop_ms?: number; batch?: Batching } = {}): void {
    this.send({ do: 'work', functions: ['f'], concurrency, stop_ms: 600_000, ...more });
  }

  step(token: number, step: Step): void {
    this.send({ do: 'step', token, ...step });
  }

  /** Lets a handler return. */
  finish(token: number, result: string | Uint8Array = 'done'): void {
    this.step(token, { how: 'return', result: base64(result) });
  }

  /** Sends a command of the client, and resolves with its answer. The promise may be awaited later. */
  ask(request: Request): Promise<Answer> {
    const ref = ++this.#refs;
    this.send({ ...request, ref });
    const answer = this.#trial.until(
      `the answer to command ${ref}`,
      () => this.find('done', { ref }) ?? this.find('error', { ref }),
    );
    answer.catch(() => {});
    return answer;
  }

  submit(more: Partial<Extract<Request, { do: 'submit' }>> = {}): Promise<Answer> {
    return this.ask({ do: 'submit', function: 'f', payload: base64('input'), ...more });
  }

  run(payload: string | Uint8Array = 'input'): Promise<Answer> {
    return this.ask({ do: 'run', function: 'f', payload: base64(payload) });
  }

  all<Is extends Event['is']>(is: Is, fields: Partial<EventOf<Is>> = {}): EventOf<Is>[] {
    const wanted = Object.entries({ is, ...fields });
    return this.events.filter((event): event is EventOf<Is> =>
      wanted.every(([name, value]) => event[name as keyof Event] === value),
    );
  }

  find<Is extends Event['is']>(is: Is, fields: Partial<EventOf<Is>> = {}): EventOf<Is> | undefined {
    return this.all(is, fields)[0];
  }

  /** Resolves with the first event, past or future, that has these fields. */
  event<Is extends Event['is']>(is: Is, fields: Partial<EventOf<Is>> = {}): Promise<EventOf<Is>> {
    const what = `the event ${JSON.stringify({ is, ...fields })}`;
    return this.#trial.until(what, () => this.find(is, fields)) as Promise<EventOf<Is>>;
  }

  signal(signal: NodeJS.Signals): void {
    try {
      if (this.#process.pid !== undefined) process.kill(-this.#process.pid, signal);
    } catch {
      // The group has ended.
    }
  }

  /** Kills the adapter. Its exit then does not fail the scenario. */
  kill(): void {
    this.#process.removeAllListeners('close');
    this.signal('SIGKILL');
  }

  #received(line: string): void {
    let event: Event;
    try {
      event = JSON.parse(line) as Event;
    } catch {
      this.#trial.violate(`the adapter has printed a line that is not JSON: ${line.slice(0, 200)}`);
      return;
    }
    this.events.push(event);
    this.#trial.note('event', event);
    this.onEvent(event);
  }
}
