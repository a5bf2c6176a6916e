import { client, type NatsConnection } from './clients.js';
import type { Driver, Producer } from './driver.js';

/** Name of the stream. It has a consumer for each queue, with the name of the queue. */
export const STREAM = 'BENCH';

/** Part of JetStream's reply to a rejected publication. Without a leader the reply is empty. */
const ERROR = Buffer.from('"error"');

/**
 * Publishes with a separate reply subject for each pending publication, and receives all replies by one subscription. The
 * `publish` of the library does the same, but also creates a timer, a promise and headers for each call.
 */
class NatsProducer implements Producer {
  readonly #connection: NatsConnection;
  readonly #subject: string;
  readonly #inbox: string;
  /** Callbacks of the pending publications. The reply subject of a publication contains its index in this list. */
  readonly #slots: (() => void)[] = [];
  readonly #free: number[] = [];

  constructor(connection: NatsConnection, subject: string, inbox: string) {
    this.#connection = connection;
    this.#subject = subject;
    this.#inbox = inbox;
    connection.subscribe(`${inbox}.*`, {
      callback: (error, message) => {
        if (error !== null) throw error;
        if (
          message.data.length === 0 ||
          Buffer.from(message.data.buffer, message.data.byteOffset, message.data.length).includes(ERROR)
        ) {
          throw new Error(
            `JetStream rejected the job: ${message.headers?.description ?? ''}${message.string()}`,
          );
        }
        const slot = Number(message.subject.slice(inbox.length + 1));
        this.#free.push(slot);
        this.#slots[slot]!();
      },
    });
  }

  submit(payload: Buffer, accepted: () => void): void {
    const slot = this.#free.pop() ?? this.#slots.length;
    this.#slots[slot] = accepted;
    this.#connection.publish(this.#subject, payload, { reply: `${this.#inbox}.${slot}` });
  }

  submitMany(payload: Buffer, count: number, accepted: () => void): void {
    let left = count;
    const one = (): void => {
      if (--left === 0) accepted();
    };
    for (let i = 0; i < count; i++) this.submit(payload, one);
  }

  close(): Promise<void> {
    return this.#connection.close();
  }
}

let inboxCount = 0;

export function connect(
  servers: string | readonly string[],
  options: { readonly maxReconnectAttempts?: number } = {},
): Promise<NatsConnection> {
  return client('@nats-io/transport-node').connect({ servers, ...options });
}

export const natsDriver: Driver = {
  async producer(address, queue) {
    return new NatsProducer(await connect(address), queue, `_INBOX.gm${process.pid}-${inboxCount++}`);
  },

  async consumer(address, queue, credits, listener) {
    const connection = await connect(address);
    const consumer = await client('@nats-io/jetstream').jetstream(connection).consumers.get(STREAM, queue);
    const messages = await consumer.consume({
      max_messages: credits,
      callback: (message) => {
        listener.started();
        message.ack();
        listener.done();
      },
    });
    return {
      settle: () => connection.flush(),
      close: async () => {
        await messages.close();
        await connection.close();
      },
    };
  },
};
