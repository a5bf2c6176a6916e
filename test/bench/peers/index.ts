import { beanstalkd, beanstalkdSync } from './beanstalkd.js';
import { bullmq, bullmqSync } from './bullmq.js';
import { etcd } from './etcd.js';
import { gearmand } from './gearmand.js';
import { nats, natsSync } from './nats.js';
import type { Peer } from './peer.js';
import { rabbitmq } from './rabbitmq.js';

/**
 * All systems that can be compared with Gearmesh, sorted by where they store acknowledged jobs: in memory first, on a majority of
 * disks last.
 */
export const PEERS: readonly Peer[] = [
  gearmand,
  beanstalkd,
  bullmq,
  nats,
  beanstalkdSync,
  bullmqSync,
  natsSync,
  rabbitmq,
  etcd,
];
