import { type IncomingMessage, request } from 'node:http';
import { parseAddress } from '../../shared/base/wire/address.js';
import { parseBounded } from '../../shared/common/bounds.js';
import { ANNOUNCE_PATH, type PeerContext } from './context.js';
import type { Announcement, PeerAddress } from './types.js';

/** Names and addresses of an announcement appear in logs and terminals. */
const WORD = /^[!-~]{1,300}$/;

/** See `Transport.announce`. */
export async function sendAnnouncement(
  context: PeerContext,
  to: PeerAddress,
  own: Announcement,
): Promise<unknown> {
  const { terminator, clock, limits, names } = context;
  const lookup = await names.resolve(to.host);
  return new Promise((resolve) => {
    const post = request({
      method: 'POST',
      host: to.host,
      port: to.port,
      lookup,
      path: ANNOUNCE_PATH,
      headers: { connection: 'close', 'content-type': 'application/json' },
      ...(terminator.hasTls
        ? { createConnection: () => terminator.connect(to.host, to.port, lookup) }
        : { agent: false }),
    });
    const finish = (answer: unknown): void => {
      timer.cancel();
      resolve(answer);
      post.destroy();
    };
    const timer = clock.setTimer(limits.handshakeTimeoutMs, () => finish(null));
    post.on('response', (response) => {
      if (response.statusCode === 200) void readJson(response, limits.helloBytesMax).then(finish);
      else finish(null);
    });
    post.on('error', () => finish(null));
    post.end(JSON.stringify(own));
  });
}

/** Resolves to the announcement in a request and the host of its sender; to null if the request is invalid. */
export async function readAnnouncement(
  post: IncomingMessage,
  bytesMax: number,
): Promise<{ readonly theirs: Announcement; readonly host: string } | null> {
  const body = ((await readJson(post, bytesMax)) ?? {}) as Record<string, unknown>;
  const { name, diskId, clusterId, clusterName, peer, supports } = body;
  if (!isWord(name) || !isWord(diskId) || !isWord(clusterName) || !isWord(peer)) return null;
  if ((clusterId !== null && !isWord(clusterId)) || !Number.isSafeInteger(supports)) return null;
  const host = parseAddress(peer)?.host;
  if (host === undefined) return null;
  return { theirs: { name, diskId, clusterId, clusterName, peer, supports: supports as number }, host };
}

function isWord(value: unknown): value is string {
  return typeof value === 'string' && WORD.test(value);
}

/** Resolves to null if the body is too long, incomplete or not JSON. */
async function readJson(message: IncomingMessage, bytesMax: number): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of message as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > bytesMax) return null;
      chunks.push(chunk);
    }
    return parseBounded(Buffer.concat(chunks).toString('utf8'));
  } catch {
    return null;
  }
}
