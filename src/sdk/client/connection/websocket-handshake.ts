import type { Socket } from 'node:net';
import { WebSocket } from '#ws';
import { type Ending, IF_FIT, STATUS_HEADER, STREAM_HEADER } from '../../../shared/common/stream-protocol.js';

export interface Handshake {
  readonly socket: Socket;
  readonly path: string;
  readonly authorization: string | undefined;
  /** True: only a fit node may take the call. */
  readonly needsFitNode: boolean;
  /** Called before the first message can arrive. */
  opened(ws: WebSocket): void;
  /** The node has rejected the call, and would do so over gRPC too. */
  rejected(ending: Ending): void;
}

/** Opens a WebSocket on a connected socket. After any failure, the socket closes. */
export function shakeHands({ socket, path, authorization, needsFitNode, opened, rejected }: Handshake): void {
  const ws: WebSocket = new WebSocket(`ws://gearmesh.invalid${path}`, {
    createConnection: () => socket,
    headers: { [STREAM_HEADER]: needsFitNode ? IF_FIT : 'any' },
    perMessageDeflate: false,
    // The node limits the size of messages.
    maxPayload: 0,
    // A mask of zeros saves a pass over each message at both ends. Masks protect HTTP proxies, and the offer shows that there is none.
    generateMask: () => {},
    // Packages that force their own agent on `node:http` would send the token to a proxy, without TLS.
    finishRequest: (request) =>
      request.once('socket', (used) => {
        if (used !== socket) return ws.terminate();
        if (authorization !== undefined) request.setHeader('authorization', authorization);
        request.end();
      }),
  });
  ws.on('error', () => socket.destroy());
  ws.once('open', () => opened(ws));
  ws.once('unexpected-response', (_request, { headers }) => {
    const ending = parsedEnding(headers[STATUS_HEADER]);
    if (ending !== null) rejected(ending);
    socket.destroy();
  });
}

function parsedEnding(header: unknown): Ending | null {
  try {
    return JSON.parse(Buffer.from(header as string, 'base64').toString());
  } catch {
    return null;
  }
}
