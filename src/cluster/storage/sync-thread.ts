import { Worker } from 'node:worker_threads';
import { lengthOf } from '../../shared/common/parts.js';

/** Largest write. For a larger one, the copy costs more than the thread saves. */
const BYTES_MAX = 2 * 1024 * 1024;
/** The thread needs about 10 MB and 30 ms of CPU time to start, so a process that hardly writes does without it. */
export const START_AFTER_WRITES = 64;

/** Answers each request with null or an error, and its start with null. */
const PROGRAM = `
const { writeSync, fdatasyncSync } = require('node:fs');
const { parentPort, workerData: { isRequested, request, bytes } } = require('node:worker_threads');
for (let failure = null; ; ) {
  parentPort.postMessage(failure);
  while (Atomics.exchange(isRequested, 0, 0) === 0) Atomics.wait(isRequested, 0, 0);
  const [fd, position, length] = request;
  try {
    for (let at = 0; at < length; ) at += writeSync(fd, bytes, at, length - at, position + at);
    fdatasyncSync(fd);
    failure = null;
  } catch (error) {
    failure = { ...error, message: error.message };
  }
}`;

/**
 * A thread that writes and then syncs. The thread pool needs a turn of the event loop between the two, and a write on the event loop
 * would freeze the node when the disk hangs.
 */
export class SyncThread {
  readonly #shared = {
    isRequested: new Int32Array(new SharedArrayBuffer(4)),
    request: new Float64Array(new SharedArrayBuffer(24)),
    bytes: Buffer.from(new SharedArrayBuffer(BYTES_MAX)),
  };
  /** The thread while it waits for a request. */
  #idle: Worker | null = null;
  #settle: (failure: Error | null) => void = () => {};
  #writes = 0;

  /** Returns null and writes nothing if the thread is not idle or the write is too large. */
  write(fd: number, parts: readonly Uint8Array[], position: number): Promise<void> | null {
    if (++this.#writes === START_AFTER_WRITES) this.#start();
    const { isRequested, request, bytes } = this.#shared;
    if (this.#idle === null || lengthOf(parts) > BYTES_MAX) return null;
    let length = 0;
    for (const part of parts) {
      // `set` and `copy` can move single bytes into shared memory, which takes eight times as long.
      if (part.length > 0) bytes.fill(part, length, length + part.length);
      length += part.length;
    }
    request.set([fd, position, length]);
    this.#idle.ref();
    this.#idle = null;
    Atomics.store(isRequested, 0, 1);
    Atomics.notify(isRequested, 0);
    return new Promise((resolve, reject) => {
      this.#settle = (failure) => (failure === null ? resolve() : reject(failure));
    });
  }

  #start(): void {
    try {
      const resourceLimits = { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 16 };
      const thread = new Worker(PROGRAM, {
        eval: true,
        workerData: this.#shared,
        execArgv: [],
        env: {},
        resourceLimits,
      });
      thread.on('message', (failure: object | null) => {
        thread.unref();
        this.#idle = thread;
        this.#settle(failure && Object.assign(new Error(), failure));
      });
      thread.on('error', (error: Error) => {
        this.#idle = null;
        this.#settle(error);
      });
    } catch {
      // A limit on threads or files is reached. The callers continue with the thread pool.
    }
  }
}
