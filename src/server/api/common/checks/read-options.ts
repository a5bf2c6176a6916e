import { Consistency } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { ReadOptions } from '../../../../cluster/node/contract/interface.js';
import { parsePageToken, parseRevision, toPageToken } from '../convert/revision.js';
import type { Cancellable } from '../deps.js';
import type { Checker } from './validate.js';

/** Checks and converts the fields `consistency` and `min_revision`, which all read requests have. */
export function readOptions(
  checker: Checker,
  request: { readonly consistency: Consistency; readonly minRevision: string },
  call: Cancellable,
): ReadOptions {
  const minRevision = parseRevision(request.minRevision);
  if (minRevision === null) checker.add('min_revision', 'is not a revision returned by a server');
  if (Consistency[request.consistency] === undefined) {
    checker.add('consistency', 'is not a known consistency');
  }
  return {
    consistency: request.consistency === Consistency.EVENTUAL ? 'eventual' : 'linearizable',
    minRevision: minRevision ?? 0,
    signal: call.signal,
    room: call.room,
  };
}

/** Returns the namespace of the request, or null for all namespaces. */
export function namespaceOrAll(
  checker: Checker,
  request: { readonly namespace: string; readonly allNamespaces: boolean },
): string | null {
  if (!request.allNamespaces) return checker.namespace('namespace', request.namespace);
  if (request.namespace !== '') checker.add('namespace', 'must be empty if all_namespaces is set');
  return null;
}

/** Returns the number after which a page begins; 0 for the first page. `query`: the filters of the request. */
export function checkPageToken(checker: Checker, query: readonly unknown[], token: string): number {
  const after = Number(parsePageToken(query, token) ?? -1);
  if (!Number.isSafeInteger(after) || after < 0)
    checker.add('page_token', 'is not a next_page_token of this query');
  return after;
}

/** Returns the token of the page that begins after the number `next`; '' for 0, which is the end of the list. */
export function nextPageToken(query: readonly unknown[], next: number): string {
  return toPageToken(query, next === 0 ? '' : String(next));
}

/**
 * Converts the items of a page until their messages exceed `bytesMax`; the first item always fits. Returns the messages, and the
 * seq after which the next page begins: `next`, unless items were left over.
 */
export function fillPage<Item extends { readonly seq: number }, Message>(
  items: readonly Item[],
  next: number,
  bytesMax: number,
  type: { encode(message: Message): { finish(): Uint8Array } },
  convert: (item: Item) => Message,
): [messages: Message[], next: number] {
  const messages: Message[] = [];
  let bytes = 0;
  for (const [i, item] of items.entries()) {
    const message = convert(item);
    bytes += type.encode(message).finish().length;
    if (i > 0 && bytes > bytesMax) return [messages, items[i - 1]!.seq];
    messages.push(message);
  }
  return [messages, next];
}
