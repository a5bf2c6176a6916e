import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../../src/server/api/gearman/packets.js';
import { complete, GearmanConnection, throwUnexpected } from '../gearman-connection.js';
import type { Driver, JobListener, Queue } from './driver.js';
import { RawProducer } from './raw-producer.js';

const GRAB = packet(REQUEST_MAGIC, PACKET_TYPE.GRAB_JOB);
const SLEEP = packet(REQUEST_MAGIC, PACKET_TYPE.PRE_SLEEP);

/**
 * Opens a worker that runs one job at a time, as Gearman workers usually do. It sends the completion of a job and the request for
 * the next one together, and PRE_SLEEP if there is no job.
 */
async function work(address: string, queue: Queue, listener: JobListener): Promise<GearmanConnection> {
  let out: Buffer[] = [];
  const connection = await GearmanConnection.open(
    address,
    (type, bytes, from, to) => {
      if (type === PACKET_TYPE.JOB_ASSIGN) {
        listener.started();
        out.push(complete(bytes, from, to), GRAB);
        listener.done();
      } else if (type === PACKET_TYPE.NO_JOB) {
        out.push(SLEEP);
      } else if (type === PACKET_TYPE.NOOP) {
        out.push(GRAB);
      } else {
        throwUnexpected(bytes, from, to);
      }
    },
    () => {
      if (out.length > 0) connection.socket.write(out.length === 1 ? out[0]! : Buffer.concat(out));
      out = [];
    },
  );
  connection.socket.write(Buffer.concat([packet(REQUEST_MAGIC, PACKET_TYPE.CAN_DO, [queue]), GRAB]));
  return connection;
}

/** Background jobs over the Gearman protocol. A consumer with several credits opens one connection for each of them. */
export const gearmanDriver: Driver = {
  async producer(address, queue) {
    const connection = await GearmanConnection.open(address, (type, bytes, from, to) => {
      if (type !== PACKET_TYPE.JOB_CREATED) throwUnexpected(bytes, from, to);
      producer.answered();
    });
    const producer = new RawProducer(connection.socket, (payload) =>
      packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_BG, [queue, '', payload]),
    );
    return producer;
  },

  async consumer(address, queue, credits, listener) {
    const connections = await Promise.all(
      Array.from({ length: credits }, () => work(address, queue, listener)),
    );
    return {
      settle: async () => {},
      close: async () => {
        for (const connection of connections) connection.socket.destroy();
      },
    };
  },
};
