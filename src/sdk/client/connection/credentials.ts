import { type ChannelCredentials, type ChannelOptions, credentials, Metadata } from '@grpc/grpc-js';
import { BLOBS_HEADER, DOWNLOADS } from '../../../shared/common/stream-protocol.js';
import { closedError, GearmeshError } from '../../../shared/model/errors.js';
import type { SecurityOptions, TlsOptions } from '../../../shared/model/security-options.js';
import { isLoopback } from './addresses.js';
import { settledWithin } from './backoff.js';
import { TlsSettings, type Transport } from './tls.js';

/** Time limit of the functions in the options `token` and `tls`, milliseconds. */
const FUNCTION_MS_MAX = 10_000;
/** Time for which `update` waits for these functions if it has earlier results, milliseconds. */
const UPDATE_MS_MAX = 1_000;
const TOKEN_CHARS_MAX = 16_384;

type Supplier<T> = (() => T | Promise<T>) | null;

/** Current token and certificates of a client or worker. Secrets are in private fields, which `util.inspect` does not show. */
export class Credentials {
  readonly isEncrypted: boolean;
  /** True if `token` or `tls` is a function. */
  readonly isRenewable: boolean;
  readonly #nextToken: Supplier<string>;
  readonly #nextTls: Supplier<TlsOptions>;
  /** Credentials of channels if the option `tls` is not set. */
  readonly #channel: ChannelCredentials;
  readonly #closed = new AbortController();
  /** '': none. */
  #token = '';
  #tls: TlsSettings | null = null;
  #version = 0;
  #refreshing: Promise<void> | null = null;

  /** Throws TypeError for invalid options. `endpoints` are all addresses that can get the token, also after a redirect. */
  constructor(options: SecurityOptions, endpoints: readonly string[]) {
    const { token, tls = false } = options;
    if (tls !== false && options.credentials !== undefined)
      throw new TypeError('tls, credentials: set only one of them');
    this.#channel = options.credentials ?? credentials.createInsecure();
    this.#nextToken = typeof token === 'function' ? token : null;
    this.#nextTls = typeof tls === 'function' ? tls : null;
    if (token !== undefined && typeof token !== 'function') this.#token = checkedToken(token);
    if (tls !== false && typeof tls !== 'function') this.#tls = TlsSettings.of(tls === true ? {} : tls);
    this.isEncrypted = tls !== false || this.#channel._isSecure();
    this.isRenewable = this.#nextToken !== null || this.#nextTls !== null;
    const remote = endpoints.find((endpoint) => !isLoopback(endpoint));
    if (token !== undefined && !this.isEncrypted && remote !== undefined) {
      throw new TypeError(
        `token: ${remote} is not a loopback address, so the token needs encryption: set the option tls`,
      );
    }
  }

  /** Increases whenever a function returns a new value. 0 before the first results. */
  get version(): number {
    return this.#version;
  }

  /** Null without the option `tls`. The object stays the same until the certificates change. */
  get tls(): TlsSettings | null {
    return this.#tls;
  }

  /** Returns the headers for a call. */
  metadata(): Metadata {
    const metadata = new Metadata();
    metadata.set(BLOBS_HEADER, DOWNLOADS);
    if (this.#token !== '') metadata.set('authorization', `Bearer ${this.#token}`);
    return metadata;
  }

  /** Returns the arguments for a new channel. If `isRenewable`, `update` must have resolved before. */
  transport(endpoint: string, options: ChannelOptions): Transport {
    if (this.#tls !== null) return this.#tls.transport(endpoint, options);
    // A proxy would carry the token off this machine.
    const direct = this.#token !== '' && !this.isEncrypted ? { 'grpc.enable_http_proxy': 0 } : {};
    return { credentials: this.#channel, options: { ...options, ...direct } };
  }

  /** Calls the functions. Concurrent callers share one call. Rejects with CREDENTIALS_FAILED or CLOSED. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#load().finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  /**
   * As `refresh`, but keeps earlier results if a function fails or is slow. These may still be valid, so an outage of the issuer
   * does not prevent a failover.
   */
  async update(): Promise<void> {
    if (this.#version === 0) await this.refresh();
    else await settledWithin(this.refresh(), UPDATE_MS_MAX).catch(() => null);
  }

  /** Returns the error for a caller whose time limit has passed during a call of the functions; null if none is running. */
  lateError(): GearmeshError | null {
    if (this.#refreshing === null) return null;
    const options = [this.#nextToken && 'token', this.#nextTls && 'tls'].filter((name) => name !== null);
    return functionError(options.join(' or '), new Error('no result within the time limit of the call'));
  }

  /** Stops waiting for the functions. */
  close(): void {
    this.#closed.abort();
  }

  async #load(): Promise<void> {
    const [token = this.#token, tls = this.#tls] = await Promise.all([
      this.#call('token', this.#nextToken, checkedToken),
      this.#call('tls', this.#nextTls, (options) => TlsSettings.of(options, this.#tls)),
    ]);
    if (token !== this.#token || tls !== this.#tls) this.#version++;
    this.#token = token;
    this.#tls = tls;
  }

  /** Returns the checked result of a function, or undefined if there is no function. */
  async #call<T, R>(option: string, supplier: Supplier<T>, check: (value: T) => R): Promise<R | undefined> {
    if (supplier === null) return undefined;
    const { signal } = this.#closed;
    try {
      const result = await settledWithin(Promise.resolve(supplier()).then(check), FUNCTION_MS_MAX, signal);
      if (result === null) throw new Error(`no result within ${FUNCTION_MS_MAX / 1_000} s`);
      return result;
    } catch (cause) {
      throw signal.aborted ? closedError('NOT_APPLIED') : functionError(option, cause);
    }
  }
}

function functionError(option: string, cause: unknown): GearmeshError {
  const message = `the function in the option ${option} failed${cause instanceof Error ? `: ${cause.message}` : ''}`;
  return new GearmeshError('UNAUTHENTICATED', 'CREDENTIALS_FAILED', message, { cause });
}

/** Returns the token without white space around it. Throws a TypeError that does not contain the value. */
function checkedToken(value: unknown): string {
  if (typeof value !== 'string')
    throw new TypeError(`token: expected a string, not a value of the type ${typeof value}`);
  const token = value.trim();
  if (token === '') throw new TypeError('token: the text is empty');
  if (token.length <= TOKEN_CHARS_MAX && /^[!-~]+$/.test(token)) return token;
  throw new TypeError(
    `token: expected one line of up to ${TOKEN_CHARS_MAX} ASCII characters, without spaces and without "Bearer"`,
  );
}
