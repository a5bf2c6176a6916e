import type { QueuesUpdate, WatchQueuesRequest } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type { ReadOptions } from '../../../../cluster/node/contract/interface.js';
import { namespaceOrAll, readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import type { Deps } from '../../common/deps.js';
import { WATCHED_FUNCTIONS_MAX } from '../../common/limits.js';
import { type ResponseStream, shuttingDownError } from '../transport/call.js';
import { encodeUpdates, NOTHING_SENT, WatchedQueues, waitForTurn } from './queue-updates.js';

/** Size up to which a message is sent immediately, bytes. Larger messages wait: each turn of the event loop sends only one. */
const SMALL_BYTES = 16 * 1024;

/** Sends all queues, then the queues that changed. A client that reads slowly gets fewer, larger updates. */
export async function watchQueues(
  deps: Deps,
  request: WatchQueuesRequest,
  out: ResponseStream<QueuesUpdate>,
): Promise<void> {
  const checker = new Checker();
  const namespace = namespaceOrAll(checker, request);
  const functions = new Set(request.functions);
  if (functions.size > WATCHED_FUNCTIONS_MAX) {
    checker.add('functions', `has more than ${WATCHED_FUNCTIONS_MAX} elements`);
  }
  request.functions.forEach((name, i) => {
    checker.name(`functions[${i}]`, name);
  });
  const read = readOptions(checker, request, out);
  checker.throwIfInvalid();
  const drain = () => out.fail(shuttingDownError());
  deps.draining.addEventListener('abort', drain, { once: true });
  const ended = new AbortController();
  out.onEnd(() => {
    deps.draining.removeEventListener('abort', drain);
    ended.abort();
  });
  try {
    await follow(deps, new WatchedQueues(namespace, functions), read, out, ended.signal);
  } catch (error) {
    if (!out.isEnded) throw error;
  }
}

/**
 * Sends updates until the call ends. Requests the next reading of the counters only after the previous update has been written to
 * the connection.
 */
async function follow(
  deps: Deps,
  watched: WatchedQueues,
  read: ReadOptions,
  out: ResponseStream<QueuesUpdate>,
  signal: AbortSignal,
): Promise<void> {
  let sent = NOTHING_SENT;
  let reading = await deps.api.readQueues(read);
  for (;;) {
    for (const message of await encodeUpdates(deps, reading, watched, sent)) {
      if (message.length > SMALL_BYTES) await waitForTurn(deps, reading);
      await out.reserve(message.length);
      out.sendBytes(message);
      await out.waitForRoom(0);
    }
    sent = { number: reading.number, names: reading.names };
    reading = await deps.api.nextQueueReading(sent.number, { signal });
  }
}
