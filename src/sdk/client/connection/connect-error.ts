import { type Client, Metadata, type ServiceError } from '@grpc/grpc-js';
import { GearmeshError } from '../../../shared/model/errors.js';
import type { TlsProblem } from '../../../shared/model/security-options.js';

/** Why a connection could not be opened. */
export interface ConnectFailure {
  /** `silent`: no answer in time. `dropped`: the server accepted the connection but did not start HTTP/2. */
  readonly kind: 'silent' | 'refused' | 'dropped';
  readonly why: string;
  readonly tls?: TlsProblem;
}

/** Connecting to an endpoint failed. Nothing was sent. */
export class ConnectError extends GearmeshError {
  /** True if the address refused the connection or is invalid; false if there was no answer. */
  readonly isRefusal: boolean;

  /** With `tls`, the message ends with the cure, and `metadata.problem` is the message without it. */
  constructor(problem: string, isRefusal: boolean, tls?: TlsProblem) {
    super('UNAVAILABLE', 'CONNECTION_FAILED', tls === undefined ? problem : `${problem} (${CURES[tls]})`, {
      metadata: tls === undefined ? {} : { tls, problem },
    });
    this.isRefusal = isRefusal;
  }
}

/** No endpoint could be connected, and most failed because of TLS. Retries fail until the settings are corrected. */
export class TlsMismatchError extends ConnectError {}

const CURES: Readonly<Record<TlsProblem, string>> = {
  required: 'set the option tls',
  'not-offered': 'check the port, remove the option tls, or give the node a certificate',
  untrusted: 'set tls.ca to the CA of the server certificate of the node',
  host: 'connect to a host that the certificate names, or set tls.serverName',
  expired: 'renew the certificate, or correct the clock of this machine',
  'client-certificate': 'set tls.cert and tls.key to a certificate that the server accepts',
};

export function isTlsError(error: GearmeshError): boolean {
  return error.metadata.tls !== undefined;
}

/** True if TLS caused most errors. One bad node must not end the wait for other nodes that are restarting. */
export function isTlsMismatch(errors: readonly GearmeshError[]): boolean {
  return errors.filter(isTlsError).length > errors.length / 2;
}

/** Merges the errors of all endpoints into one. */
export function combineRefusals(errors: readonly GearmeshError[]): ConnectError {
  const problem = errors.map(({ message, metadata }) => metadata.problem ?? message).join('; ');
  const tls = errors.find(isTlsError)?.metadata.tls as TlsProblem | undefined;
  return new (isTlsMismatch(errors) ? TlsMismatchError : ConnectError)(problem, true, tls);
}

/** Time limit of the call in `connectFailureOf`, milliseconds. The call fails before anything is sent. */
const PROBE_MS = 1_000;
const CODES: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ENOTFOUND: 'host not found',
  EHOSTUNREACH: 'host unreachable',
  ENETUNREACH: 'network unreachable',
  ECONNRESET: 'connection reset',
};
const DROPPED = /ECONNRESET|EPIPE|^Failed to connect|^Connection closed|Protocol error/;

/** Messages of OpenSSL, Node.js and `tls.ts`; grpc-js does not pass on their codes. The first match counts, and replaces `$`. */
const TLS_ERRORS: readonly (readonly [RegExp, TlsProblem, string])[] = [
  [
    /\S+ is not among its hosts.*|Hostname\/IP does not match.*/,
    'host',
    'the certificate of the node is for another host: $',
  ],
  [/wrong version number|packet length too long/, 'not-offered', 'the port does not use TLS'],
  [/alert (unknown ca|[a-z ]*certificate[a-z ]*)/, 'client-certificate', 'the server ended the handshake: $'],
  [/has expired|is not yet valid/, 'expired', 'the certificate of the node or of its CA $'],
  [
    /(self.signed|unable to|unsu[a-z]+|invalid CA)[a-z ]* certificate[a-z ]*|certificate signature failure/,
    'untrusted',
    'the certificate of the node is not trusted: $',
  ],
];

/**
 * Returns why a channel has failed. grpc-js reveals the reason only in the error of a call, so this function makes a call, which
 * fails at once.
 */
export function connectFailureOf(client: Client): Promise<ConnectFailure> {
  return new Promise((resolve) => {
    const nothing = (): Buffer => Buffer.alloc(0);
    client.makeUnaryRequest(
      '/grpc.health.v1.Health/Check',
      nothing,
      nothing,
      null,
      new Metadata(),
      { deadline: Date.now() + PROBE_MS },
      (error: ServiceError | null) => resolve(failureOf(error?.details ?? '')),
    );
  });
}

function failureOf(details: string): ConnectFailure {
  if (details.startsWith('Name resolution failed')) return { kind: 'refused', why: CODES.ENOTFOUND! };
  const reported = /Last error: (.+?)\. Resolution note/s.exec(details)?.[1] ?? 'connection failed';
  const last = reported.replace(/\p{Cc}/gu, '');
  for (const [pattern, tls, text] of TLS_ERRORS) {
    const found = pattern.exec(last)?.[0];
    if (found !== undefined) return { kind: 'refused', why: text.replace('$', () => found), tls };
  }
  if (last.includes('ServerName to an IP address')) {
    const why = 'with this version of Node.js, the option credentials needs a host name: use the option tls';
    return { kind: 'refused', why };
  }
  const code = /\bE[A-Z]{5,}\b/.exec(details)?.[0] ?? '';
  return { kind: DROPPED.test(last) ? 'dropped' : 'refused', why: CODES[code] ?? last };
}
