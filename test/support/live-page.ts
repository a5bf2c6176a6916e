import { once } from 'node:events';
import { type ClientOptions, WebSocket } from 'ws';
import {
  type Ask,
  type Done,
  type Failure,
  type NodeMessage,
  PROTOCOL,
  type Welcome,
} from '../../src/server/dashboard-backend/protocol.js';
import type { Query, Views } from '../../src/server/dashboard-backend/view-types.js';
import { until, WAIT_MS } from './real-cluster.js';

type Options = ClientOptions & { readonly token?: string };
type Reply = { readonly data?: unknown; readonly done?: Done; readonly error?: Failure };

/** A client of the WebSocket `/live`, as the page of the dashboard is one. */
export class LivePage {
  readonly socket: WebSocket;
  /** Resolves with the close code. */
  readonly closed: Promise<number>;
  welcome: Welcome | null = null;
  refused: Failure | null = null;
  /** The latest message for each id. */
  readonly #replies = new Map<number, Reply>();
  #lastId = 0;

  /** Uses TLS if `options.ca` is set. */
  constructor(address: string, options: Options = {}) {
    this.socket = new WebSocket(`${options.ca === undefined ? 'ws' : 'wss'}://${address}/live`, options);
    this.closed = new Promise((resolve) => this.socket.on('close', resolve));
    this.socket.on('error', () => {}); // A close follows.
    this.socket.on('message', (bytes) => {
      const message = JSON.parse(String(bytes)) as NodeMessage;
      if ('you' in message) this.welcome = message;
      else if ('refused' in message) this.refused = message.refused;
      else this.#replies.set(message.id, message);
    });
  }

  /** Resolves once the node has answered the hello, with a welcome or a refusal. Rejects if the handshake fails. */
  static async open(address: string, options: Options = {}): Promise<LivePage> {
    const page = new LivePage(address, options);
    await once(page.socket, 'open');
    page.send({ hello: { protocol: PROTOCOL, token: options.token } });
    await once(page.socket, 'message');
    return page;
  }

  send(message: unknown): void {
    this.socket.send(JSON.stringify(message));
  }

  /** Starts a watch, and resolves with its first message. */
  watch(query: object): Promise<Reply> {
    return this.#request('watch', query, () => true);
  }

  /** Watches a view until its content meets the condition. */
  async view<const Q extends Query>(
    query: Q,
    isReady: (data: Views[Q['view']]) => boolean = () => true,
  ): Promise<Views[Q['view']]> {
    const id = this.#lastId + 1;
    const reply = await this.#request(
      'watch',
      query,
      ({ data }) => data !== undefined && isReady(data as Views[Q['view']]),
    );
    this.send({ unwatch: id });
    return reply.data as Views[Q['view']];
  }

  ask(ask: Ask): Promise<Reply> {
    return this.#request('ask', ask, () => true);
  }

  close(): Promise<number> {
    this.socket.close();
    return this.closed;
  }

  async #request(kind: string, body: object, isReady: (reply: Reply) => boolean): Promise<Reply> {
    const id = ++this.#lastId;
    this.send({ [kind]: { ...body, id } });
    await until(WAIT_MS, () => this.#replies.has(id) && isReady(this.#replies.get(id)!)).catch(() => {
      throw new Error(
        `the last answer to ${JSON.stringify(body)} was ${JSON.stringify(this.#replies.get(id) ?? this.refused)}`,
      );
    });
    return this.#replies.get(id)!;
  }
}
