import { amqpDriver } from './amqp-driver.js';
import { beanstalkDriver } from './beanstalk-driver.js';
import { bullmqDriver } from './bullmq-driver.js';
import type { Driver } from './driver.js';
import { gearmanDriver } from './gearman-driver.js';
import { type Sdk, sdkDriver } from './gearmesh-drivers.js';
import type { LoadCommand, LoadConfig, LoadReport, Task } from './load-messages.js';
import { natsDriver } from './nats-driver.js';
import { etcdProducer, httpDriver, stubDriver } from './plain-drivers.js';
import type { DriverName } from './shape.js';
import { SubmitTask } from './submit-task.js';
import { WorkTask } from './work-task.js';

// This process submits or runs jobs for the benchmark, so that this work shares no thread with the servers or the benchmark
// itself. For each load, the parent sends `open` with a configuration. The process opens connections, replies `ready`, and starts
// the load at `go`. The process is reused, so that all loads after the first run code that is already compiled.

const sdk: Sdk = JSON.parse(process.argv[2]!);
const DRIVERS: Readonly<Record<DriverName, Driver>> = {
  amqp: amqpDriver,
  beanstalk: beanstalkDriver,
  bullmq: bullmqDriver,
  gearman: gearmanDriver,
  nats: natsDriver,
  etcd: { producer: etcdProducer(sdk), consumer: () => Promise.reject(new Error('etcd has no workers')) },
  sdk: sdkDriver(sdk),
  stub: stubDriver(sdk),
  http: httpDriver,
};

const send = (report: LoadReport): void => {
  process.send?.(report);
};

function createTask(config: LoadConfig): Task {
  const driver = DRIVERS[config.driver];
  return config.kind === 'submit' ? new SubmitTask(config, driver, send) : new WorkTask(config, driver, send);
}

let task: Task | null = null;
process.on('message', (message: LoadCommand) => {
  if (message.type === 'open') {
    task = createTask(message.config);
    void task.open().then(() => send({ type: 'ready' }));
  } else if (message.type === 'go') {
    task?.go();
  } else if (message.type === 'worked') {
    task?.worked(message.jobs);
  } else if (message.type === 'stop') {
    task?.stop();
  } else {
    void task?.close().then(() => send({ type: 'closed' }));
  }
});
process.on('disconnect', () => process.exit(0));
// An unhandled rejection ends this process and prints the error. The parent then rejects its pending calls.
