/** The socket of `gearmesh agent status`, `reload` and the commands for programs. Each side writes one JSON value and closes its direction. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { json } from 'node:stream/consumers';
import { parseBounded } from '../../../shared/common/bounds.js';
import type { AgentStatus } from './status.js';

export interface ControlRequest {
  readonly command: 'status' | 'reload' | 'update' | 'start' | 'stop' | 'restart';
  /** For `reload`: the one function or program whose copies are replaced. */
  readonly name?: string;
  /** For `start`, `stop` and `restart`. */
  readonly programs?: readonly string[];
}

export interface ControlAnswer {
  readonly status: AgentStatus;
  /** Why the request has failed. */
  readonly problems: readonly string[];
  /** After a reading of the file: one line for each entry on which it has taken effect. */
  readonly effects?: readonly string[];
}

const REQUEST_CHARS_MAX = 65_536;

/** Listens on a socket that only the present user of this process can open. */
export async function serveControl(
  path: string,
  answer: (request: ControlRequest) => Promise<ControlAnswer>,
): Promise<void> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let text = '';
    socket.on('error', () => {}); // the caller has left
    socket.setEncoding('utf8').on('data', (part: string) => {
      text += part;
      if (text.length > REQUEST_CHARS_MAX) socket.destroy();
    });
    socket.on('end', async () => {
      try {
        socket.end(JSON.stringify(await answer(parseBounded(text) as ControlRequest)));
      } catch {
        socket.destroy();
      }
    });
  });
  process.umask(0o077);
  await once(server.listen(path), 'listening');
}

/** Rejects if no agent answers. */
export function askAgent(
  path: string,
  request: ControlRequest,
  signal?: AbortSignal,
): Promise<ControlAnswer> {
  return json(connect({ path, signal }).end(JSON.stringify(request))) as Promise<ControlAnswer>;
}
