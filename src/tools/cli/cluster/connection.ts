import { addressProblem, isLoopback } from '../../../sdk/client/connection/addresses.js';
import { CliError } from '../cli-error.js';
import type { CliContext } from '../context.js';
import { type CredentialFlags, type Credentials, credentialsOf } from './credentials.js';

export const DEFAULT_ENDPOINT = '127.0.0.1:7730';

export interface ConnectionFlags extends CredentialFlags {
  readonly endpoint?: readonly string[];
}

/** The options that all clients and workers of a command share. */
export interface Connection extends Credentials {
  readonly endpoints: readonly string[];
}

/** Reads addresses and credentials from the flags and the environment. Throws CliError if they cannot be used. */
export function connectionOf(context: CliContext, flags: ConnectionFlags): Connection {
  const endpoints = endpointsOf(context, flags);
  const { tls, token } = credentialsOf(context.environment, flags);
  const remote = endpoints.find((endpoint) => !isLoopback(endpoint));
  if (token === undefined || tls !== undefined || remote === undefined) return { endpoints, tls, token };
  throw new CliError(
    'USAGE',
    `a token is not sent to ${remote} without TLS`,
    'add --tls-ca FILE, or remove --token-file, GEARMESH_TOKEN and GEARMESH_TOKEN_FILE',
  );
}

export function endpointList(text: string): string[] {
  return text
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
}

/** Returns the addresses of --endpoint, of GEARMESH_ENDPOINT, or the default. Throws CliError for an invalid address. */
function endpointsOf(context: CliContext, flags: ConnectionFlags): readonly string[] {
  const given = endpointList(context.environment.GEARMESH_ENDPOINT ?? '');
  const isFlag = flags.endpoint !== undefined && flags.endpoint.length > 0;
  const endpoints = isFlag ? flags.endpoint : given.length > 0 ? given : [DEFAULT_ENDPOINT];
  const problem = endpoints.map(addressProblem).find((found) => found !== null);
  if (problem === undefined) return endpoints;
  throw new CliError('USAGE', `${isFlag ? '--endpoint' : 'GEARMESH_ENDPOINT'}: ${problem}`);
}
