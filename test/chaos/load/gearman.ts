import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ENDLESS_RETRY } from '../../../src/cluster/state/types.js';
import type { Fate } from '../../checker/index.js';
import type { SeededRandom } from '../../simulator/random.js';
import { argsOf, RawGearman } from '../../support/gearman.js';
import type { RealNode } from '../../support/real-cluster.js';
import { Stoppable } from '../stoppable.js';
import {
  GEARMAN_FUNCTION,
  jobOf,
  type Observations,
  payloadOf,
  recordedText,
  submitted,
} from './observations.js';

const run = promisify(execFile);
const CALL_MS = 4_000;
/** Time without a message after which a worker connects again, possibly to another node. */
const IDLE_MS = 6_000;
const RETRY_MS = 300;
const CLI_MS = 8_000;

/** Error codes that guarantee that no job was created. docs/reference/gearman-protocol.md lists them. */
const NOT_APPLIED = new Set(['NO_LEADER', 'SERVER_SHUTTING_DOWN', 'QUEUE_ERROR']);
/** For each priority, the packet type that submits a background job. */
const SUBMIT_PACKETS = {
  high: 'SUBMIT_JOB_HIGH_BG',
  normal: 'SUBMIT_JOB_BG',
  low: 'SUBMIT_JOB_LOW_BG',
} as const;

type Priority = keyof typeof SUBMIT_PACKETS;

/** Number of jobs submitted by all Gearman clients. The jobs are named `g-1`, `g-2`, and so on. */
let jobCount = 0;

/**
 * Submits background jobs to one node's Gearman port. The client never repeats a submission. A unique key prevents a duplicate
 * only while the first job is unfinished, so a late repetition would create a second job.
 */
export class GearmanClient {
  readonly #name: string;
  readonly #node: RealNode;
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  /** True if the command `gearman` is installed. */
  readonly #hasCommand: boolean;
  readonly #stopSignal = new Stoppable();
  #raw: RawGearman | null = null;
  #stream = 0;
  #position = 0;

  constructor(
    name: string,
    node: RealNode,
    observations: Observations,
    random: SeededRandom,
    hasCommand: boolean,
  ) {
    this.#name = name;
    this.#node = node;
    this.#observations = observations;
    this.#random = random;
    this.#hasCommand = hasCommand;
  }

  async run(everyMs: number): Promise<void> {
    while (!this.#stopSignal.isEnded) {
      if (this.#hasCommand && this.#random.chance(30)) await this.#submitByCommand();
      else await this.#submitByPacket();
      await this.#stopSignal.sleep(this.#random.between(0, 2 * everyMs));
    }
    this.#raw?.end();
  }

  end(): void {
    this.#stopSignal.end();
  }

  #newJob(): { readonly job: string; readonly payload: string; readonly priority: Priority } {
    const job = `g-${++jobCount}`;
    const payload = payloadOf(job, this.#random.below(200));
    this.#observations.submitted.set(job, recordedText(payload));
    return { job, payload, priority: this.#random.pick(['high', 'normal', 'low'] as const) };
  }

  async #submitByPacket(): Promise<void> {
    if (this.#raw === null && !(await this.#connect())) return;
    const { job, payload, priority } = this.#newJob();
    const begin = this.#observations.now();
    let fate: Fate = 'unknown';
    let error = 'CONNECTION_LOST';
    try {
      const received = await this.#raw!.send(SUBMIT_PACKETS[priority], GEARMAN_FUNCTION, job, payload).next();
      if (received.name === 'JOB_CREATED') [fate, error] = ['done', ''];
      else {
        error = received.name === 'ERROR' ? argsOf(received, 2)[0]! : received.name;
        fate = NOT_APPLIED.has(error) ? 'not-applied' : 'unknown';
      }
    } catch {
      this.#raw?.end();
      this.#raw = null;
    }
    this.#recordSubmission({ job, payload, priority }, begin, fate, error, `${this.#name}/${this.#stream}`);
    // The checker expects the jobs of one stream to keep their order. If a submission gets no reply, later submissions may
    // overtake it. They are therefore recorded in a new stream.
    if (fate === 'unknown') this.#stream++;
  }

  async #connect(): Promise<boolean> {
    try {
      this.#raw = await within(CALL_MS, RawGearman.open(this.#node.gearman));
      this.#raw.waitMs = CALL_MS;
      this.#stream++;
      return true;
    } catch {
      await this.#stopSignal.sleep(RETRY_MS);
      return false;
    }
  }

  /**
   * Submits a job with gearmand's command `gearman`. The command exits with 0 even if the server rejects the job, so only its
   * output shows whether the job was created.
   */
  async #submitByCommand(): Promise<void> {
    const { job, payload } = this.#newJob();
    const [host, port] = this.#node.gearman.split(':') as [string, string];
    const begin = this.#observations.now();
    const args = ['-v', '-h', host, '-p', port, '-f', GEARMAN_FUNCTION, '-u', job, '-b', payload];
    const output = await run('gearman', args, { timeout: CLI_MS, killSignal: 'SIGKILL' }).then(
      ({ stdout, stderr }) => `${stdout}${stderr}`,
      () => '',
    );
    const isDone = output.includes('Task created: ');
    const fate = isDone ? 'done' : 'unknown';
    const wanted = { job, payload, priority: 'normal' } as const;
    this.#recordSubmission(wanted, begin, fate, isDone ? '' : 'FAILED', `${this.#name}/command/${job}`);
  }

  #recordSubmission(
    wanted: { readonly job: string; readonly payload: string; readonly priority: Priority },
    begin: number,
    fate: Fate,
    error: string,
    stream: string,
  ): void {
    const { job, payload, priority } = wanted;
    const options = { priority, uniqueKey: job, retry: { maxAttempts: ENDLESS_RETRY.maxAttempts } };
    const position = this.#position++;
    const call = `${this.#name}/${position}`;
    this.#observations.calls++;
    if (fate === 'unknown') this.#observations.unknown++;
    if (fate === 'done') this.#observations.acknowledged(job);
    this.#observations.recorder.note({
      type: 'submit',
      by: this.#name,
      node: this.#node.name,
      begin,
      end: this.#observations.now(),
      fate,
      error,
      ...submitted(job, GEARMAN_FUNCTION, payload, begin, options, 0),
      stream,
      position,
      call,
      allOrNothing: false,
      answer: fate === 'done' ? { job, disposition: 'created' } : null,
    });
  }
}

/**
 * A worker like those written in PHP. It handles one job at a time, reconnects to a random node, and sometimes disconnects during
 * a job.
 */
export class GearmanWorker {
  readonly #name: string;
  readonly #nodes: readonly RealNode[];
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  readonly #stopSignal = new Stoppable();
  #isReliable = false;
  #raw: RawGearman | null = null;

  constructor(name: string, nodes: readonly RealNode[], observations: Observations, random: SeededRandom) {
    this.#name = name;
    this.#nodes = nodes;
    this.#observations = observations;
    this.#random = random;
    this.#stopSignal.signal.addEventListener('abort', () => this.#raw?.end());
  }

  async run(): Promise<void> {
    for (let count = 1; !this.#stopSignal.isEnded; count++) {
      const node = this.#random.pick(this.#nodes);
      const name = `${this.#name}.${count}`;
      await this.#serve(name, node).catch(() => {}); // no message for too long, or the connection ended
      this.#raw?.end();
      this.#observations.recorder.note({
        type: 'interrupted',
        at: this.#observations.now(),
        worker: name,
        node: node.name,
      });
      await this.#stopSignal.sleep(RETRY_MS);
    }
  }

  stopFailing(): void {
    this.#isReliable = true;
  }

  end(): void {
    this.#stopSignal.end();
  }

  async #serve(name: string, node: RealNode): Promise<void> {
    const raw = await within(CALL_MS, RawGearman.open(node.gearman));
    this.#raw = raw;
    raw.waitMs = IDLE_MS;
    raw.send('CAN_DO', GEARMAN_FUNCTION);
    while (!this.#stopSignal.isEnded) {
      const { handle, fn, payload } = await raw.work();
      const job = jobOf(payload);
      this.#observations.recorder.note({
        type: 'lease',
        at: this.#observations.now(),
        worker: name,
        node: node.name,
        job,
        token: 0,
        attempt: 0,
        function: fn,
        payload: recordedText(payload),
      });
      // The worker disconnects during 8 % of the jobs, and reports a failure for 4 %.
      const dice = this.#isReliable ? 100 : this.#random.below(100);
      await this.#stopSignal.sleep(this.#random.between(0, 60));
      // The connection ends without an outcome, as if the worker had died.
      if (dice < 8) return;
      const isDone = dice >= 12;
      const result = `done ${job} ${name}`;
      const begin = this.#observations.now();
      if (isDone) raw.send('WORK_COMPLETE', handle, result);
      else raw.send('WORK_FAIL', handle);
      // There is no reply. Only the state of the job shows whether the outcome was applied.
      this.#observations.recorder.note({
        type: 'settle',
        by: name,
        node: node.name,
        begin,
        end: null,
        fate: 'unknown',
        error: '',
        job,
        token: 0,
        outcome: isDone ? 'complete' : 'fail',
        result: isDone ? result : '',
        retryable: false,
      });
    }
  }
}

async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`no reply within ${ms} ms`)), ms);
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}
