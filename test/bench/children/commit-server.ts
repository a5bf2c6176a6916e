/** One of the three processes of the workload `bare`. It answers the parent's `CommitConfig` with its port. */
import { once } from 'node:events';
import { fdatasync, fsyncSync, openSync, writeSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface CommitConfig {
  readonly file: string;
  /** Ports of the followers; empty for a follower. */
  readonly followers: readonly number[];
}

const FILE_BYTES = 16 * 1024 * 1024;
const BLOCK = Buffer.alloc(4_096, 'x');
/** Each byte on a connection stands for one entry, or for its acknowledgement. */
const ONE = Buffer.alloc(1);

process.on('disconnect', () => process.exit(0));
const [config] = (await once(process, 'message')) as [CommitConfig];
const file = openSync(config.file, 'w');
// As in the log, the space exists before the first entry, so that a sync writes no metadata.
writeSync(file, Buffer.alloc(FILE_BYTES));
fsyncSync(file);
const followers = config.followers.map((port) => connect({ port, host: '127.0.0.1', noDelay: true }));
await Promise.all(followers.map((follower) => once(follower, 'connect')));

function serve(sender: Socket): void {
  /** Number of durable entries of this process, and of each follower. */
  const durable = [0, ...followers.map(() => 0)];
  let [written, answered] = [0, 0];
  const stored = (holder: number, entries: number): void => {
    durable[holder]! += entries;
    const committed = durable.toSorted((a, b) => b - a)[durable.length >> 1]!;
    for (; answered < committed; answered++) sender.write(ONE);
  };
  for (const [at, follower] of followers.entries())
    follower.on('data', (acks) => stored(at + 1, acks.length));
  sender.on('error', () => {}); // The other process has ended.
  sender.on('data', (entries) => {
    for (const follower of followers) follower.write(entries);
    writeSync(file, BLOCK, 0, BLOCK.length, (written++ * BLOCK.length) % FILE_BYTES);
    fdatasync(file, (error) => {
      if (error !== null) throw error;
      stored(0, entries.length);
    });
  });
}

const server = createServer({ noDelay: true }, serve).listen(0, '127.0.0.1');
await once(server, 'listening');
process.send?.((server.address() as AddressInfo).port);
