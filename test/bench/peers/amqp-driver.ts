import { client } from './clients.js';
import type { Driver } from './driver.js';

/** Opens a connection. amqplib sends and checks heartbeats itself. */
async function open(address: string) {
  const connection = await client('amqplib').connect(`amqp://guest:guest@${address}`, { noDelay: true });
  connection.on('error', (error: Error) => {
    throw error;
  });
  return connection;
}

/** RabbitMQ with publisher confirms and manual acknowledgements. */
export const amqpDriver: Driver = {
  async producer(address, queue) {
    const connection = await open(address);
    const channel = await connection.createConfirmChannel();
    const submit = (payload: Buffer, accepted: () => void): void => {
      channel.sendToQueue(queue, payload, { persistent: true }, (error: unknown) => {
        if (error) throw new Error(`RabbitMQ rejected the job: ${String(error)}`);
        accepted();
      });
    };
    return {
      submit,
      submitMany: (payload, count, accepted) => {
        let left = count;
        const one = (): void => {
          if (--left === 0) accepted();
        };
        for (let i = 0; i < count; i++) submit(payload, one);
      },
      close: () => connection.close(),
    };
  },

  async consumer(address, queue, credits, listener) {
    const connection = await open(address);
    const channel = await connection.createChannel();
    await channel.prefetch(credits);
    await channel.consume(queue, (message) => {
      if (message === null) throw new Error('RabbitMQ cancelled the consumer');
      listener.started();
      channel.ack(message);
      listener.done();
    });
    return {
      // amqplib needs no flush. RabbitMQ can still lose the last acknowledgements if the channel closes before they reach the
      // leader of the queue. `Loads` therefore closes a consumer only after the servers report that no job is left.
      settle: async () => {},
      close: () => connection.close(),
    };
  },
};
