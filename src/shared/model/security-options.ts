import type { ChannelCredentials } from '@grpc/grpc-js';

/** Certificates for TLS. `ca`, `cert` and `key` are the contents of PEM files, as text or bytes. */
export interface TlsOptions {
  /** Certificates of the CAs that issue the certificates of the nodes. Default: the CAs that Node.js trusts. */
  readonly ca?: string | Uint8Array;
  /** Client certificate, followed by its intermediate certificates. It identifies the caller unless there is a `token`. */
  readonly cert?: string | Uint8Array;
  /** Private key of `cert`, not encrypted. */
  readonly key?: string | Uint8Array;
  /** Host for which the certificates of the nodes must be valid. Default: the host of each endpoint. */
  readonly serverName?: string;
}

/**
 * Encryption and credentials of a client or worker. The constructor throws TypeError for an invalid value.
 *
 * Pass a function for a credential that is replaced while the program runs. The SDK calls the function for each new connection,
 * after a node has answered UNAUTHENTICATED, and when a worker is redirected. If the result has changed, rejected calls and
 * streams continue with it. If the function throws, returns an invalid value or takes more than 10 s, its previous result stays
 * in use. Calls fail with CREDENTIALS_FAILED if there is no such result, or if the node rejects it.
 *
 * @example
 * const client = new Client({
 *   endpoints: 'gearmesh:7730',
 *   tls: { ca: readFileSync('ca.crt') },
 *   token: () => readFile('billing.token', 'utf8'),
 * });
 */
export interface SecurityOptions {
  /** Encrypts the connections. `true` uses the CAs that Node.js trusts. Default false: plain text. */
  readonly tls?: boolean | TlsOptions | (() => TlsOptions | Promise<TlsOptions>);
  /**
   * API token, administrator token or JWT. White space around it is ignored. Without encryption, all endpoints must be loopback
   * addresses. Default: none.
   */
  readonly token?: string | (() => string | Promise<string>);
  /** Credentials from `credentials` of @grpc/grpc-js, as an alternative to `tls`. */
  readonly credentials?: ChannelCredentials;
}

/**
 * Value of `metadata.tls` in an error CONNECTION_FAILED that the TLS settings of the client or the node have caused.
 * - `required`: the node closed a plain-text connection, and its port uses TLS.
 * - `not-offered`: the port does not use TLS.
 * - `untrusted`: no trusted CA has issued the certificate of the node for a server.
 * - `host`: the certificate of the node is not valid for the host.
 * - `expired`: the certificate of the node has expired, or is not valid yet.
 * - `client-certificate`: the server, for example a proxy, ended the handshake because of the client certificate.
 */
export type TlsProblem = 'required' | 'not-offered' | 'untrusted' | 'host' | 'expired' | 'client-certificate';
