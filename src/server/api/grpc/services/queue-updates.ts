import { createHash } from 'node:crypto';
import { type QueueName, QueuesUpdate } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { toBuffer } from '../../../../../proto/gen/to-buffer.js';
import type { QueueNames, QueueReading } from '../../../../cluster/node/contract/interface.js';
import { isQueueBefore } from '../../../../shared/base/queue-order.js';
import { nextTurn } from '../../../../shared/base/time/clock.js';
import { toQueue } from '../../common/convert/convert.js';
import type { Deps } from '../../common/deps.js';

/** Number of queues that are encoded in one turn of the event loop. Encoding them takes a few milliseconds. */
const ENCODED_PER_TURN = 500;

const EMPTY_UPDATE: QueuesUpdate = { snapshot: false, queues: [], removed: [], more: false };
const SNAPSHOT = toBuffer(QueuesUpdate, { ...EMPTY_UPDATE, snapshot: true });
const MORE = toBuffer(QueuesUpdate, { ...EMPTY_UPDATE, more: true });

/** Latest reading that a client has received. A reading (`QueueReading`) holds the counters of all queues at one time. */
export interface SentReading {
  /** Number of the reading. -1: none yet. */
  readonly number: number;
  readonly names: QueueNames;
}

export const NOTHING_SENT: SentReading = { number: -1, names: { namespaces: [], functions: [] } };

/** Selection of queues that one call watches. */
export class WatchedQueues {
  /** Cache key. Equal selections have equal keys. */
  readonly key: string;
  /** Null: all namespaces. */
  readonly #namespace: string | null;
  /** Empty: all functions. */
  readonly #functions: ReadonlySet<string>;

  constructor(namespace: string | null, functions: ReadonlySet<string>) {
    this.#namespace = namespace;
    this.#functions = functions;
    const query = JSON.stringify([namespace, ...Array.from(functions).sort()]);
    this.key = createHash('sha256').update(query).digest('base64');
  }

  has(namespace: string, fn: string): boolean {
    if (this.#namespace !== null && namespace !== this.#namespace) return false;
    return this.#functions.size === 0 || this.#functions.has(fn);
  }
}

/**
 * Encoded updates for a reading. Freed together with the reading. Callers share a reading only if they may see all queues: the
 * others get reduced readings of their own.
 */
interface EncodedUpdates {
  /** Cached results of `encodeUpdates`. The key combines the number of the client's previous reading and `WatchedQueues.key`. */
  readonly updates: Map<string, Promise<readonly Buffer[]>>;
  /** Promise that `waitForTurn` returned last. The next caller continues one turn after it resolves. */
  lastTurn: Promise<void>;
}

const encodedUpdates = new WeakMap<QueueReading, EncodedUpdates>();

function updatesOf(reading: QueueReading): EncodedUpdates {
  let found = encodedUpdates.get(reading);
  if (found === undefined) {
    found = { updates: new Map(), lastTurn: Promise.resolve() };
    encodedUpdates.set(reading, found);
  }
  return found;
}

/**
 * Resolves in a separate turn of the event loop for each caller, because sending many large updates in one turn would block the
 * event loop.
 */
export function waitForTurn({ clock }: Deps, reading: QueueReading): Promise<void> {
  const encoded = updatesOf(reading);
  encoded.lastTurn = encoded.lastTurn.then(() => nextTurn(clock));
  return encoded.lastTurn;
}

/**
 * Returns the encoded `QueuesUpdate` messages with the differences between the reading `sent` and `reading`, or none if there are
 * no differences. Calls with the same selection and the same `sent` share the messages.
 */
export function encodeUpdates(
  deps: Deps,
  reading: QueueReading,
  watched: WatchedQueues,
  sent: SentReading,
): Promise<readonly Buffer[]> {
  const { updates } = updatesOf(reading);
  const key = `${sent.number} ${watched.key}`;
  let messages = updates.get(key);
  if (messages === undefined) {
    messages = encode(deps, reading, watched, sent);
    updates.set(key, messages);
  }
  return messages;
}

async function encode(
  { clock, limits }: Deps,
  reading: QueueReading,
  watched: WatchedQueues,
  sent: SentReading,
): Promise<readonly Buffer[]> {
  const isFirst = sent.number < 0;
  const messages: Buffer[] = [];
  // In protobuf, encoded messages can be concatenated. The result is one message whose lists hold the elements of all parts.
  let parts: Buffer[] = [];
  let bytes = 0;
  let encoded = 0;
  const end = (...last: readonly Buffer[]): void => {
    messages.push(Buffer.concat([...(isFirst ? [SNAPSHOT] : []), ...parts, ...last]));
    parts = [];
    bytes = 0;
  };
  const add = (part: Buffer): void => {
    if (bytes >= limits.pageBytes) end(MORE);
    parts.push(part);
    bytes += part.length;
    encoded++;
  };
  const { names, changedIn } = reading;
  for (let row = 0; row < names.functions.length; row++) {
    if (changedIn[row]! <= sent.number || !watched.has(names.namespaces[row]!, names.functions[row]!))
      continue;
    add(toBuffer(QueuesUpdate, { ...EMPTY_UPDATE, queues: [toQueue(reading.view(row))] }));
    if (encoded % ENCODED_PER_TURN === 0) await nextTurn(clock);
  }
  for (const name of removedNames(sent.names, names)) {
    if (watched.has(name.namespace, name.function))
      add(toBuffer(QueuesUpdate, { ...EMPTY_UPDATE, removed: [name] }));
  }
  if (isFirst || parts.length > 0) end();
  return messages;
}

/** Returns the names that are in `before` but not in `now`. Both are sorted. */
function* removedNames(before: QueueNames, now: QueueNames): Iterable<QueueName> {
  if (before === now) return;
  let at = 0;
  for (const [row, fn] of before.functions.entries()) {
    const namespace = before.namespaces[row]!;
    while (at < now.functions.length && isQueueBefore(now.namespaces[at]!, now.functions[at]!, namespace, fn))
      at++;
    if (now.functions[at] !== fn || now.namespaces[at] !== namespace) yield { namespace, function: fn };
  }
}
