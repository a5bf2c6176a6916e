/**
 * Types of the client libraries for the measured servers, reduced to what is used here. `install.sh` installs the libraries from
 * the `package.json` in this folder into `build/peers/clients`, because only the benchmark needs them.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { PEERS_FOLDER } from './programs.js';

interface Clients {
  readonly '@dbos-inc/dbos-sdk': { readonly DBOS: Dbos };
  readonly '@nats-io/jetstream': JetStreamPackage;
  readonly '@nats-io/transport-node': NatsPackage;
  readonly amqplib: AmqpPackage;
  readonly bullmq: BullPackage;
  readonly ioredis: { readonly Redis: new (options: RedisOptions) => Redis };
}

const require = createRequire(join(PEERS_FOLDER, 'clients/package.json'));

/** Loads a client library. Throws if it is not installed. */
export function client<Name extends keyof Clients>(name: Name): Clients[Name] {
  return require(name) as Clients[Name];
}

/** Returns a message about the first of these libraries that is not installed; null if all are installed. */
export function clientMissing(...names: readonly (keyof Clients)[]): string | null {
  for (const name of names) {
    try {
      require.resolve(name);
    } catch {
      return `its client ${name} is not installed (npm run bench:peers installs it)`;
    }
  }
  return null;
}

interface Closeable {
  close(): Promise<void>;
}

interface Dbos {
  setConfig(config: object): void;
  registerWorkflow(workflow: () => Promise<void>, config: { readonly name: string }): () => Promise<void>;
  runStep<T>(action: () => Promise<T>, config: { readonly name: string }): Promise<T>;
  launch(): Promise<void>;
  shutdown(): Promise<void>;
}

interface AmqpPackage {
  connect(url: string, options?: { readonly noDelay: boolean }): Promise<AmqpConnection>;
}

export interface AmqpConnection extends Closeable {
  on(event: 'error', listener: (error: Error) => void): void;
  createChannel(): Promise<AmqpChannel>;
  createConfirmChannel(): Promise<AmqpConfirmChannel>;
}

export interface AmqpChannel extends Closeable {
  assertQueue(queue: string, options: object): Promise<unknown>;
  purgeQueue(queue: string): Promise<unknown>;
  prefetch(count: number): Promise<unknown>;
  /** `message` is null if the server has cancelled the consumer. */
  consume(queue: string, listener: (message: object | null) => void): Promise<unknown>;
  ack(message: object): void;
}

export interface AmqpConfirmChannel extends AmqpChannel {
  sendToQueue(
    queue: string,
    content: Buffer,
    options: { readonly persistent: boolean },
    confirmed: (error: unknown) => void,
  ): boolean;
}

interface NatsPackage {
  connect(options: {
    readonly servers: string | readonly string[];
    readonly maxReconnectAttempts?: number;
  }): Promise<NatsConnection>;
  /** Converts milliseconds to nanoseconds. */
  nanos(ms: number): number;
}

export interface NatsConnection extends Closeable {
  subscribe(
    subject: string,
    options: { readonly callback: (error: Error | null, message: NatsMessage) => void },
  ): unknown;
  publish(subject: string, payload: Uint8Array, options: { readonly reply: string }): void;
  request(subject: string, payload: Uint8Array, options: { readonly timeout: number }): Promise<NatsMessage>;
  flush(): Promise<void>;
  isClosed(): boolean;
}

interface NatsMessage {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly headers?: { readonly description: string };
  string(): string;
  json<T>(): T;
}

interface JetStreamPackage {
  jetstream(connection: NatsConnection): {
    readonly consumers: {
      get(
        stream: string,
        name: string,
      ): Promise<{
        consume(options: {
          readonly max_messages: number;
          readonly callback: (message: { ack(): void }) => void;
        }): Promise<{ close(): Promise<unknown> }>;
      }>;
    };
  };
  jetstreamManager(connection: NatsConnection): Promise<JetStreamManager>;
}

export interface JetStreamManager {
  readonly streams: {
    add(config: object): Promise<unknown>;
    info(name: string): Promise<JetStreamInfo & { readonly state: { readonly messages: number } }>;
    purge(name: string): Promise<unknown>;
  };
  readonly consumers: {
    add(stream: string, config: object): Promise<unknown>;
    info(stream: string, name: string): Promise<JetStreamInfo>;
  };
}

interface JetStreamInfo {
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly current: boolean; readonly offline?: boolean }[];
  };
}

interface RedisOptions {
  readonly host: string;
  readonly port: number;
  readonly maxRetriesPerRequest: null;
  readonly lazyConnect?: boolean;
}

export interface Redis {
  connect(): Promise<void>;
  disconnect(): void;
  llen(key: string): Promise<number>;
  zcard(key: string): Promise<number>;
  hlen(key: string): Promise<number>;
  rename(key: string, newKey: string): Promise<unknown>;
  flushall(): Promise<unknown>;
}

interface BullPackage {
  readonly Queue: new <Data>(
    name: string,
    options: { readonly connection: RedisOptions; readonly defaultJobOptions: object },
  ) => BullQueue<Data>;
  readonly Worker: new (
    name: string,
    work: () => Promise<void>,
    options: { readonly connection: RedisOptions; readonly concurrency: number },
  ) => BullWorker;
}

interface BullQueue<Data> extends Closeable {
  on(event: 'error', listener: (error: Error) => void): void;
  waitUntilReady(): Promise<unknown>;
  add(name: string, data: Data): Promise<unknown>;
  addBulk(jobs: readonly { readonly name: string; readonly data: Data }[]): Promise<unknown>;
}

interface BullWorker extends Closeable {
  on(event: 'completed', listener: () => void): void;
  on(event: 'failed', listener: (job: unknown, error: Error) => void): void;
  on(event: 'error', listener: (error: Error) => void): void;
  waitUntilReady(): Promise<unknown>;
}
