import { type ClientOptions, WebSocket } from 'ws';
import { hostsOf, isLoopback } from '../../../sdk/client/connection/addresses.js';
import { delay } from '../../../sdk/client/connection/backoff.js';
import { TlsSettings } from '../../../sdk/client/connection/tls.js';
import {
  type BrowserMessage,
  CLOSE,
  type NodeMessage,
  TOP_PROTOCOL,
  type Welcome,
} from '../../../server/dashboard-backend/protocol.js';
import type { Views } from '../../../server/dashboard-backend/view-types.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import { CliError } from '../cli-error.js';
import { type DashboardSource, HTTP_HINT, isReachableFrom } from './addresses.js';
import type { Board, Selection } from './board.js';

/** The position of a view is the id of its watch. Each selection of functions gets a higher id. */
const FIXED_VIEWS = ['status', 'overview', 'history'] as const;
/** Pause before the next connection, milliseconds. */
const RECONNECT_MS = 250;
/** Reasons for a close that another node would give too. */
const FINAL_CLOSES: Readonly<Record<number, ExitName>> = {
  [CLOSE.unauthenticated]: 'PERMISSION',
  [CLOSE.denied]: 'PERMISSION',
  [CLOSE.invalid]: 'FAILED',
};
const HTTP_FAILURES: Readonly<Record<number, readonly [ExitName, string]>> = {
  401: ['PERMISSION', 'the node requires a credential'],
  403: ['PERMISSION', 'the node refuses access'],
  404: ['UNAVAILABLE', 'the dashboard of the node is off'],
};

export interface FeedEvents {
  board(board: Board): void;
  /** The connection was lost. The feed tries the other nodes. */
  lost(): void;
}

/** Receives the views of the dashboard through the WebSocket of a node, and continues at another node after a loss. */
export class Feed {
  readonly #source: DashboardSource;
  readonly #addresses: string[];
  /** Longest time without a complete board, milliseconds. A node sends its status every second. */
  readonly #silenceMs: number;
  #selection: Selection;
  #selectionId: number = FIXED_VIEWS.length;
  /** Null unless a node has sent its welcome. */
  #socket: WebSocket | null = null;
  #hadBoard = false;

  constructor(source: DashboardSource, selection: Selection, silenceMs: number) {
    this.#source = source;
    this.#addresses = [...source.addresses];
    this.#selection = selection;
    this.#silenceMs = silenceMs;
  }

  select(selection: Selection): void {
    this.#selection = selection;
    this.#send({ unwatch: this.#selectionId++ });
    this.#watchFunctions();
  }

  /** Runs until the signal aborts. Rejects with CliError if access is refused, or if no node delivers a first board. */
  async run(events: FeedEvents, signal: AbortSignal): Promise<void> {
    let first: CliError | undefined;
    for (let tries = 0; !signal.aborted; tries++) {
      if (!this.#hadBoard && tries === this.#addresses.length) throw first;
      const error = await this.#follow(this.#addresses[tries % this.#addresses.length]!, events, signal);
      if (signal.aborted) return;
      if (error.exit !== 'UNAVAILABLE') throw error;
      first ??= error;
      if (!this.#hadBoard) continue;
      events.lost();
      await delay(RECONNECT_MS, signal);
    }
  }

  /** Follows one node. Resolves with the reason why the connection has ended. */
  async #follow(address: string, events: FeedEvents, signal: AbortSignal): Promise<CliError> {
    const failure = (why: string, exit: ExitName = 'UNAVAILABLE'): CliError =>
      new CliError(
        exit,
        `cannot read the dashboard at ${address}: ${why}`,
        exit === 'UNAVAILABLE' ? HTTP_HINT : '',
      );
    const { tls, token } = await currentCredentials(this.#source);
    if (token !== undefined && tls === null && !isLoopback(address))
      return failure('a token is not sent there without TLS');
    const url = `${tls === null ? 'ws' : 'wss'}://${address}/live`;
    if (!URL.canParse(url)) return failure('expected HOST:PORT');
    // The types of `ws` declare `checkServerIdentity` with another result than Node.js expects.
    const socket = new WebSocket(url, tls?.socketOptions(hostsOf(address)[0]!) as ClientOptions | undefined);
    const views: { -readonly [Name in keyof Views]?: Views[Name] } = {};
    let welcome: Welcome | null = null;
    let reason = '';
    let error: CliError | undefined;
    const end = (why: string, exit?: ExitName): void => {
      error ??= failure(why, exit);
      socket.terminate();
    };
    const silence = setTimeout(() => end(reason || 'no answer'), this.#silenceMs);
    const stop = (): void => end('stopped');
    const receive = (message: NodeMessage): void => {
      if ('you' in message) {
        welcome = message;
        if (message.cluster !== (this.#source.cluster ?? message.cluster))
          end(`it belongs to the cluster ${message.cluster}`);
        else if (!message.you.views.includes('overview'))
          end(`${message.you.name} may not read queues`, 'PERMISSION');
        else this.#begin(socket, address, message);
      } else if ('refused' in message) reason = message.refused.message;
      else if ('error' in message) {
        reason = message.error.message;
        if (message.error.reason === 'INVALID_FIELD') end(reason, 'USAGE');
      } else if ('data' in message) {
        const name = message.id === this.#selectionId ? 'functions' : FIXED_VIEWS[message.id];
        if (name !== undefined) Object.assign(views, { [name]: message.data });
        const { status, overview, functions, history } = views;
        if (!status || !overview || !functions || !welcome) return;
        silence.refresh();
        this.#hadBoard = true;
        events.board({ status, overview, functions, history, cluster: welcome.cluster, node: welcome.node });
      }
    };
    socket.on('open', () =>
      socket.send(JSON.stringify({ hello: { protocol: TOP_PROTOCOL, token } } satisfies BrowserMessage)),
    );
    socket.on('message', (text) => {
      try {
        if (error === undefined) receive(JSON.parse(String(text)) as NodeMessage);
      } catch (cause) {
        end(`unexpected message (${(cause as Error).message})`, 'FAILED');
      }
    });
    socket.on('unexpected-response', (_, { statusCode = 0 }) => {
      const [exit, why] = HTTP_FAILURES[statusCode] ?? ['UNAVAILABLE', 'unexpected answer'];
      end(`${why} (HTTP status ${statusCode})`, exit);
    });
    socket.on('error', (cause: NodeJS.ErrnoException) => end(cause.message || String(cause.code)));
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    const code = await new Promise<number>((resolve) => socket.on('close', resolve));
    clearTimeout(silence);
    signal.removeEventListener('abort', stop);
    this.#socket = null;
    if (code === CLOSE.otherProtocol) reason = 'the node runs another version than this command';
    return error ?? failure(reason || 'the connection was closed', FINAL_CLOSES[code]);
  }

  #begin(socket: WebSocket, address: string, { nodes, ranges }: Welcome): void {
    this.#socket = socket;
    this.#addresses.push(
      ...nodes.filter((other) => !this.#addresses.includes(other) && isReachableFrom(address, other)),
    );
    if (ranges.includes('5m'))
      this.#send({ watch: { id: FIXED_VIEWS.indexOf('history'), view: 'history', range: '5m' } });
    for (const view of ['status', 'overview'] as const)
      this.#send({ watch: { id: FIXED_VIEWS.indexOf(view), view } });
    this.#watchFunctions();
  }

  #watchFunctions(): void {
    const { sort, ...part } = this.#selection;
    this.#send({
      watch: { id: this.#selectionId, view: 'functions', sort: sort === 'name' ? sort : `-${sort}`, ...part },
    });
  }

  #send(message: BrowserMessage): void {
    this.#socket?.send(JSON.stringify(message));
  }
}

/** Reads token and certificates again, because their files may have been replaced. */
async function currentCredentials({
  tls,
  token,
}: DashboardSource): Promise<{ tls: TlsSettings | null; token: string | undefined }> {
  const options = typeof tls === 'function' ? await tls() : tls;
  return {
    tls: options ? TlsSettings.of(options === true ? {} : options) : null,
    token: typeof token === 'function' ? await token() : token,
  };
}
