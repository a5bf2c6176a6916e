import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { JobIdGenerator } from '../../../src/sdk/client/submission/ulid.js';
import type { Fate } from '../../checker/index.js';
import type { Event } from '../../conformance/protocol.js';
import type { SeededRandom } from '../../simulator/random.js';
import { javaProgram } from '../../support/java.js';
import type { RealCluster } from '../../support/real-cluster.js';
import type { Holder, Security } from '../security.js';
import { SETTINGS } from '../settings.js';
import { Stoppable } from '../stoppable.js';
import {
  FUNCTIONS,
  GEARMAN_FUNCTION,
  type Observations,
  payloadOf,
  recordedText,
  submitted,
} from './observations.js';

const OWN_FUNCTIONS = FUNCTIONS.filter((name) => name !== GEARMAN_FUNCTION);
/** Range of the time after which the worker is killed or closed. */
const LIFE_MS = [20_000, 50_000] as const;
/** Time after which the leases of a lost worker have ended. */
const LEASE_MS = 16_000;
const SUBMIT_MS = 200;

const base64 = (text: string): string => Buffer.from(text).toString('base64');

interface Adapter {
  readonly process: ChildProcess;
  readonly closed: Promise<unknown>;
  send(command: object): void;
}

/**
 * A client and a worker of the Java library, each in a process of its conformance adapter. The library does not show the answers to
 * outcomes, so each counts as unknown, and only the state of its job shows whether it was applied.
 */
export class JavaLoad {
  readonly #cluster: RealCluster;
  readonly #security: Security | null;
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  readonly #calls = new Stoppable();
  readonly #work = new Stoppable();
  readonly #command = javaProgram('Adapter');
  #isReliable = false;

  constructor(
    cluster: RealCluster,
    security: Security | null,
    observations: Observations,
    random: SeededRandom,
  ) {
    this.#cluster = cluster;
    this.#security = security;
    this.#observations = observations;
    this.#random = random;
  }

  /** Ends the submissions, and the failures of the worker. */
  quiesce(): void {
    this.#isReliable = true;
    this.#calls.end();
  }

  end(): void {
    this.#work.end();
  }

  async submit(): Promise<void> {
    const observations = this.#observations;
    const ids = new JobIdGenerator();
    const waiting = new Map<number, (fate: Fate, error: string) => void>();
    const adapter = await this.#start('clients', (event) => {
      if (event.is === 'done') waiting.get(event.ref)!('done', '');
      if (event.is === 'error')
        waiting.get(event.ref)!(event.unknown ? 'unknown' : 'not-applied', event.reason);
    });
    const answers: Promise<void>[] = [];
    for (let ref = 1; !this.#calls.isEnded; ref++) {
      const [id, fn, begin] = [ids.next(), this.#random.pick(OWN_FUNCTIONS), observations.now()];
      const payload = payloadOf(id, this.#random.chance(20) ? 100_000 : 0);
      const attempts = SETTINGS.guarantees.maxAttempts;
      observations.submitted.set(id, recordedText(payload));
      const answer = new Promise<[Fate, string]>((resolve) => waiting.set(ref, (...args) => resolve(args)));
      answers.push(
        answer.then(([fate, error]) => {
          if (fate === 'done') observations.acknowledged(id);
          observations.recorder.note({
            type: 'submit',
            ...{ by: 'java-client', node: '', begin, end: observations.now(), fate, error },
            ...submitted(id, fn, payload, begin, { retry: { maxAttempts: attempts } }, 0),
            ...{ stream: id, position: 0, call: id, allOrNothing: false },
            // The library does not show whether a repetition has found the job.
            answer: fate === 'done' ? { job: id, disposition: 'same-id' } : null,
          });
        }),
      );
      adapter.send({ do: 'submit', ref, id, attempts, function: fn, payload: base64(payload) });
      await this.#calls.sleep(SUBMIT_MS);
    }
    const exit = adapter.closed.then(() => Promise.reject(new Error('the client in Java has exited')));
    await Promise.race([Promise.all(answers), exit]);
    adapter.process.kill('SIGKILL');
  }

  async work(): Promise<void> {
    let jobs = 0;
    for (let count = 1; !this.#work.isEnded; count++) jobs += await this.#runWorker(`java-worker.${count}`);
    if (jobs === 0) throw new Error('the workers in Java have received no job');
  }

  /** Returns the number of jobs that the worker has received. */
  async #runWorker(worker: string): Promise<number> {
    const { recorder, now } = this.#observations;
    const jobs = new Map<number, string>();
    const settle = (
      token: number,
      outcome: 'complete' | 'fail' | 'release',
      result = '',
      retryable = false,
    ) => {
      const call = { by: worker, node: '', begin: now(), end: null, fate: 'unknown', error: '' } as const;
      recorder.note({ type: 'settle', ...call, job: jobs.get(token)!, token, outcome, result, retryable });
    };
    const finish = (token: number): void => {
      // Of 100 attempts, 7 fail with a retryable error and 1 with a final error.
      const dice = this.#isReliable ? 100 : this.#random.below(100);
      const result = `done ${jobs.get(token)} ${token}`;
      if (dice < 8) settle(token, 'fail', '', dice > 0);
      else settle(token, 'complete', result);
      const how = dice === 0 ? 'permanent' : dice < 8 ? 'throw' : 'return';
      adapter.send({ do: 'step', token, how, message: 'random failure', result: base64(result) });
    };
    const timers: NodeJS.Timeout[] = [];
    const adapter = await this.#start('workers', (event) => {
      if (event.is === 'stopped') adapter.process.kill('SIGKILL');
      if (event.is === 'aborted')
        settle(event.token, event.why === 'timeout' ? 'fail' : 'release', '', event.why === 'timeout');
      if (event.is !== 'job') return;
      const { token, id, attempt } = event;
      const payload = recordedText(Buffer.from(event.payload ?? '', 'base64').toString());
      jobs.set(token, id);
      const lease = { at: now(), until: now(), worker, node: '', job: id, token, attempt };
      recorder.note({ type: 'lease', ...lease, function: event.function, payload });
      timers.push(setTimeout(finish, this.#random.between(0, this.#random.chance(50) ? 5_000 : 40), token));
    });
    adapter.send({ do: 'work', functions: OWN_FUNCTIONS, concurrency: 6, stop_ms: 500 });
    await this.#work.sleep(this.#random.between(...LIFE_MS));
    if (this.#isReliable) await this.#work.ended();
    if (adapter.process.exitCode !== null) throw new Error('the worker in Java has exited');
    const at = now();
    if (this.#isReliable || this.#random.chance(500)) adapter.send({ do: 'stop' });
    else adapter.process.kill('SIGKILL');
    await adapter.closed;
    for (const timer of timers) clearTimeout(timer);
    recorder.note({ type: 'interrupted', at, until: now() + LEASE_MS, worker, node: '' });
    return jobs.size;
  }

  /** Resolves when the adapter is ready. Its token is in a file, which follows each rotation. */
  async #start(holder: Holder, onEvent: (event: Event) => void): Promise<Adapter> {
    const path = (name: string): string => join(this.#cluster.directory, `java-${holder}.${name}`);
    const env: NodeJS.ProcessEnv = { ...process.env, GEARMESH_ENDPOINT: this.#cluster.endpoints.join() };
    const [program, ...args] = await this.#command;
    const writeToken = (): void => {
      if (this.#security === null) return;
      writeFileSync(path('new'), this.#security.tokenOf(holder).secret);
      renameSync(path('new'), path('token'));
    };
    writeToken();
    if (this.#security !== null)
      Object.assign(env, {
        GEARMESH_TLS_CA: this.#security.secure.ca.certFile,
        GEARMESH_TOKEN_FILE: path('token'),
      });
    const child = spawn(program!, args, { env, stdio: ['pipe', 'pipe', openSync(path('log'), 'a')] });
    const renewal = setInterval(writeToken, 200).unref();
    const closed = once(child, 'close').finally(() => clearInterval(renewal));
    child.stdin!.on('error', () => {});
    const lines = createInterface(child.stdout!);
    await Promise.race([once(lines, 'line'), closed]);
    // A killed process can leave a part of a line.
    lines.on('line', (line) => line.endsWith('}') && onEvent(JSON.parse(line) as Event));
    return { process: child, closed, send: (command) => child.stdin!.write(`${JSON.stringify(command)}\n`) };
  }
}
