import { type Client, Metadata, type ServiceError } from '@grpc/grpc-js';
import { GearmeshError } from './errors.js';

/** Connecting to an endpoint failed. Nothing was sent. */
export class ConnectError extends GearmeshError {
  /** True if the address refused the connection or is invalid; false if there was no answer. */
  readonly isRefusal: boolean;

  constructor(message: string, isRefusal: boolean) {
    super('UNAVAILABLE', 'CONNECTION_FAILED', message);
    this.isRefusal = isRefusal;
  }
}

/** Merges the errors of all endpoints into one. */
export function combineRefusals(errors: readonly GearmeshError[]): GearmeshError {
  if (errors.length === 1) return errors[0]!;
  return new ConnectError(errors.map(({ message }) => message).join('; '), true);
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

/**
 * Returns why a channel has failed. grpc-js reveals the reason only in the error of a call, so this function makes a call, which
 * fails at once.
 */
export function connectFailureOf(client: Client): Promise<string> {
  return new Promise((resolve) => {
    const nothing = (): Buffer => Buffer.alloc(0);
    client.makeUnaryRequest(
      '/grpc.health.v1.Health/Check',
      nothing,
      nothing,
      null,
      new Metadata(),
      { deadline: Date.now() + PROBE_MS },
      (error: ServiceError | null) => resolve(readableReason(error?.details ?? '')),
    );
  });
}

function readableReason(details: string): string {
  const code = /\bE[A-Z]{5,}\b/.exec(details)?.[0] ?? '';
  if (CODES[code] !== undefined) return CODES[code];
  if (details.startsWith('Name resolution failed')) return CODES.ENOTFOUND!;
  return /Last error: (.+?)\. Resolution note/.exec(details)?.[1] ?? 'connection failed';
}
