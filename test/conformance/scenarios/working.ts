import { execFile } from 'node:child_process';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Assignment, DeepPartial } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Adapter } from '../adapter-process.js';
import type { Batching } from '../protocol.js';
import type { Scene } from '../scene.js';
import type { ScriptedNodes, ScriptOptions } from '../scripted-nodes.js';
import type { ScriptedStream } from '../scripted-stream.js';

interface WorkingOptions extends ScriptOptions {
  readonly concurrency?: number;
  readonly functions?: string[];
  readonly stopMs?: number;
  readonly batch?: Batching;
  readonly environment?: Readonly<Record<string, string>>;
}

/** A worker of the function `f` at scripted nodes, with its current stream. */
export class Working {
  private constructor(
    readonly scene: Scene,
    readonly nodes: ScriptedNodes,
    readonly adapter: Adapter,
    public stream: ScriptedStream,
  ) {}

  static async start(scene: Scene, options: WorkingOptions = {}): Promise<Working> {
    const { concurrency = 4, stopMs = 600_000, functions = ['f'] } = options;
    const nodes = await scene.scripted(options);
    const adapter = await scene.adapter({ ...nodes.environment, ...options.environment });
    adapter.work(concurrency, { stop_ms: stopMs, functions, batch: options.batch });
    const working = new Working(scene, nodes, adapter, await nodes.next());
    await working.credit(concurrency);
    return working;
  }

  /** Assigns a job, and resolves with its token when its handler runs. The worker has then read all earlier frames. */
  async job(fields: DeepPartial<Assignment> = {}, unknown?: Buffer): Promise<number> {
    const { stream, adapter } = this;
    const token = stream.assign(fields, unknown);
    await stream.until(`the start of job ${token}`, () => adapter.find('job', { token }));
    await stream.acknowledged(token);
    return token;
  }

  /** Assigns a job whose handler blocks its runtime. Resolves when it does. */
  async blockingJob(): Promise<{ token: number; unblock: () => Promise<void> }> {
    const block = join(this.scene.folder, 'pipe');
    await promisify(execFile)('mkfifo', [block]);
    const token = this.stream.assign({ metadata: { block } });
    // Without a reader, the call fails.
    const pipe = await this.scene.until('the handler to open the pipe', () =>
      open(block, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => null),
    );
    this.scene.defer(() => pipe.close());
    return { token, unblock: () => pipe.close() };
  }

  /** Waits until the credit has reached this total, and returns the total. */
  async credit(total: number): Promise<number> {
    await this.stream.until(`a credit of ${total}`, () => this.stream.credit >= total);
    return this.stream.credit;
  }

  /** Lets a handler report progress, and waits for it. The frames that the worker sent before have then arrived. */
  async flush(token: number): Promise<void> {
    const done = this.stream.frames.length + 1;
    this.adapter.step(token, { how: 'progress', done, total: 1_000 });
    await this.stream.until('the progress of a job', () =>
      this.stream.all('progress').some((one) => one.leaseToken === token && one.progress?.numerator === done),
    );
  }

  /** Waits for the next stream, which becomes the current one. */
  async next(): Promise<ScriptedStream> {
    this.stream = await this.nodes.next();
    return this.stream;
  }

  /** Breaks the stream, and waits for the next one. */
  cut(): Promise<ScriptedStream> {
    this.stream.fail();
    return this.next();
  }
}
