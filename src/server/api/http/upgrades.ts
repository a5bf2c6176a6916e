import { IncomingMessage, STATUS_CODES } from 'node:http';
import { type Answer, textAnswer } from './answer.js';

/** Scheme and host of a request target in absolute form, such as `http://host/path`. */
const ABSOLUTE_FORM = /^https?:\/\/([^/?]*)\/?/i;

export function pathOf(request: IncomingMessage): string {
  return (request.url ?? '/').replace(ABSOLUTE_FORM, '/').split('?', 1)[0]!;
}

/**
 * Moves the host of a target in absolute form to the header Host (RFC 9112, 3.2). Returns the refusal of a request with several
 * such headers, because a proxy may have used another one; otherwise null.
 */
export function normalizeTarget(request: IncomingMessage): Answer | null {
  const { url = '/', headers, rawHeaders } = request;
  if (rawHeaders.filter((text, i) => i % 2 === 0 && /^host$/i.test(text)).length > 1)
    return textAnswer(400, 'the header Host occurs more than once\n', { connection: 'close' });
  const host = ABSOLUTE_FORM.exec(url)?.[1];
  if (host !== undefined) [headers.host, request.url] = [host, url.replace(ABSOLUTE_FORM, '/')];
  return null;
}

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}

const offers = new WeakSet<IncomingMessage>();

/**
 * A request that counts as an upgrade only if it opens the WebSocket `/live`. Node.js would pass every request with an `Upgrade`
 * header to the listener for upgrades, including ordinary ones that offer HTTP/2, such as those of `curl --http2`.
 */
export class HttpRequest extends IncomingMessage {
  get upgrade(): boolean {
    if (!offers.has(this)) return false;
    return this.method === 'CONNECT' || (pathOf(this) === '/live' && !hasBody(this));
  }

  set upgrade(isOffered: boolean) {
    if (isOffered) offers.add(this);
    else offers.delete(this);
  }
}

/** Answers a request for an upgrade with a text, and closes its connection. */
export function refuseUpgrade(
  { socket }: IncomingMessage,
  { status, contentType, body, headers }: Answer,
): void {
  const all = {
    connection: 'close',
    'content-type': contentType,
    'content-length': Buffer.byteLength(body),
    ...headers,
  };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.on('error', () => {}); // The client has disconnected.
  socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${body}`);
  socket.destroySoon();
}
