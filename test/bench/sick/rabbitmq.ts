import type { Stall } from '../../support/disk-stall.js';
import { until, WAIT_MS } from '../../support/real-cluster.js';
import { payload } from '../bench-cluster.js';
import { amqpDriver } from '../peers/amqp-driver.js';
import { QUEUES } from '../peers/driver.js';
import type { RabbitCluster } from '../peers/rabbitmq.js';
import { diskFault, type Role } from './conditions.js';
import { measurePauses, type Pauses } from './measure.js';

/** Measures a quorum queue with one stalled disk, and leaves the queue empty. */
export async function rabbitPauses(
  cluster: RabbitCluster,
  stall: Stall,
  role: Role,
  seconds: number,
): Promise<Pauses> {
  const node = (await cluster.leaderFirst())[role === 'leader' ? 0 : 1]!;
  const address = `127.0.0.1:${node.port}`;
  const starts: number[] = [];
  const producer = await amqpDriver.producer(address, QUEUES[0]);
  const consumer = await amqpDriver.consumer(address, QUEUES[0], 8, {
    started: () => starts.push(performance.now()),
    done: () => {},
  });
  let pending = 0;
  const submit = async (): Promise<void> => {
    pending++;
    await new Promise<void>((accepted) => producer.submit(payload, accepted));
    pending--;
  };
  try {
    return await measurePauses({ submit, starts, inject: () => diskFault(node.directory, stall) }, seconds);
  } finally {
    await until(WAIT_MS, async () => pending === 0 && (await cluster.left()) === 0);
    await Promise.all([producer.close(), consumer.close()]);
  }
}
