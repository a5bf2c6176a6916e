import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Consumer, Driver, JobListener, Queue } from './driver.js';
import { RawProducer } from './raw-producer.js';

/** Time for which a worker may reserve a job, in seconds. */
const RUN_SECONDS_MAX = 600;
/** Command to which the server replies at once, with a job or `TIMED_OUT`. */
const RESERVE_NOW = 'reserve-with-timeout 0\r\n';
/** Command to which the server replies only once it has a job. */
const RESERVE_WAITING = 'reserve\r\n';
const LINE_END = Buffer.from('\r\n');

/**
 * Opens a connection. `onAnswer` is called with the first line of each reply; payloads of jobs are skipped. `afterRead` is called
 * after all replies of a read.
 */
async function open(
  address: string,
  onAnswer: (line: string) => void,
  afterRead: () => void,
): Promise<Socket> {
  const [host, port] = address.split(':') as [string, string];
  const socket = connect(Number(port), host);
  await once(socket, 'connect');
  socket.setNoDelay(true);
  let rest: Buffer | null = null;
  socket.on('data', (received: Buffer) => {
    const bytes: Buffer = rest === null ? received : Buffer.concat([rest, received]);
    let at = 0;
    for (;;) {
      const end = bytes.indexOf(LINE_END, at);
      if (end === -1) break;
      const line = bytes.toString('latin1', at, end);
      const body = end + LINE_END.length;
      const next = line.startsWith('RESERVED ')
        ? body + Number(line.slice(line.lastIndexOf(' '))) + LINE_END.length
        : body;
      if (next > bytes.length) break;
      onAnswer(line);
      at = next;
    }
    rest = at === bytes.length ? null : bytes.subarray(at);
    afterRead();
  });
  socket.on('error', (error) => {
    throw error;
  });
  return socket;
}

function throwUnexpected(line: string): never {
  throw new Error(`unexpected reply of beanstalkd: ${line}`);
}

/**
 * Reserves up to `credits` jobs in advance. beanstalkd executes the commands of a connection one after the other, so a waiting
 * `reserve` blocks the commands behind it. Therefore a `reserve` that waits is sent only if no other `reserve` is pending. After
 * its reply, a consumer with several credits sends `reserve` commands that do not wait, and doubles their number as long as they
 * return jobs.
 */
class BeanstalkConsumer implements Consumer {
  readonly #credits: number;
  readonly #listener: JobListener;
  #socket: Socket | null = null;
  /** Commands that are not sent yet. */
  #out = '';
  /** Number of pending `reserve` commands. */
  #reserving = 0;
  /** Number of pending `delete` commands. */
  #deleting = 0;
  /** Current limit for pending `reserve` commands, from 1 to `#credits`. */
  #window = 1;
  /** True if the last `reserve` returned no job. */
  #idle = false;
  #taking = true;
  #settled: () => void = () => {};

  constructor(credits: number, listener: JobListener) {
    this.#credits = credits;
    this.#listener = listener;
  }

  async open(address: string, queue: Queue): Promise<this> {
    const socket = await open(
      address,
      (line) => this.#answer(line),
      () => this.#sendCommands(),
    );
    this.#socket = socket;
    socket.write(`watch ${queue}\r\nignore default\r\n`);
    this.#idle = true;
    this.#sendCommands();
    return this;
  }

  /** Takes no more jobs, and resolves once all `delete` commands have a reply. A `reserve` that waits for a job stays pending. */
  async settle(): Promise<void> {
    this.#taking = false;
    const settled = new Promise<void>((resolve) => {
      this.#settled = resolve;
    });
    this.#sendCommands();
    await settled;
  }

  async close(): Promise<void> {
    this.#socket?.destroy();
  }

  #answer(line: string): void {
    if (line.startsWith('RESERVED ')) {
      this.#reserving--;
      this.#listener.started();
      this.#out += `delete ${line.slice(9, line.indexOf(' ', 9))}\r\n`;
      this.#deleting++;
      this.#idle = false;
    } else if (line === 'DELETED') {
      this.#deleting--;
      this.#listener.done();
    } else if (line === 'TIMED_OUT') {
      this.#reserving--;
      this.#idle = true;
    } else if (!line.startsWith('WATCHING ')) {
      throwUnexpected(line);
    }
  }

  #sendCommands(): void {
    if (this.#socket === null) return;
    if (this.#taking && this.#idle) {
      this.#window = 1;
      if (this.#reserving === 0) {
        this.#out += RESERVE_WAITING;
        this.#reserving = 1;
      }
    } else if (this.#taking) {
      const hasOneCredit = this.#credits === 1;
      if (this.#reserving === 0) this.#window = Math.min(this.#window * 2, this.#credits);
      for (; this.#reserving < this.#window; this.#reserving++)
        this.#out += hasOneCredit ? RESERVE_WAITING : RESERVE_NOW;
    } else if (this.#deleting === 0 && this.#reserving <= 1) {
      this.#settled();
    }
    if (this.#out === '') return;
    this.#socket.write(this.#out, 'latin1');
    this.#out = '';
  }
}

export const beanstalkDriver: Driver = {
  async producer(address, queue) {
    const socket = await open(
      address,
      (line) => {
        if (line.startsWith('INSERTED ')) producer.answered();
        else if (!line.startsWith('USING ')) throwUnexpected(line);
      },
      () => {},
    );
    const producer = new RawProducer(socket, (payload) =>
      Buffer.concat([Buffer.from(`put 0 0 ${RUN_SECONDS_MAX} ${payload.length}\r\n`), payload, LINE_END]),
    );
    socket.write(`use ${queue}\r\n`);
    return producer;
  },

  consumer: (address, queue, credits, listener) =>
    new BeanstalkConsumer(credits, listener).open(address, queue),
};
