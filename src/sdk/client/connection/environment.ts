/** Reads the connection of a client or worker from the environment variables of the command line. An empty variable is unset. */
import { readFileSync } from 'node:fs';
import { decodeText } from '../../../shared/common/decode-text.js';
import type { SecurityOptions } from '../../../shared/model/security-options.js';
import type { ClientOptions } from '../../../shared/model/types.js';
import { addressProblem, isLoopback } from './addresses.js';
import { type GivenFile, tlsInFiles, tokenInFile, tokenInText } from './credential-files.js';

type Connection = Pick<ClientOptions, 'endpoints' | 'namespace' | keyof SecurityOptions>;
type Environment = Readonly<Record<string, string | undefined>>;

const DEFAULT_ENDPOINT = '127.0.0.1:7730';

/**
 * Completes the options. Those with `endpoints` get only the namespace: the credentials in the environment may belong to
 * another cluster. Throws TypeError with the name of an invalid variable.
 */
export function withEnvironment<Options extends Partial<Connection>>(
  options: Options,
  environment: Environment = process.env,
): Options & Connection {
  if (typeof options !== 'object' || options === null)
    throw new TypeError("options: expected an object, e.g. { endpoints: '127.0.0.1:7730' }");
  const namespace = options.namespace || environment.GEARMESH_NAMESPACE;
  if ('endpoints' in options) {
    if (options.endpoints === undefined)
      throw new TypeError('endpoints: is undefined; omit the option to use GEARMESH_ENDPOINT');
    return { ...options, namespace } as Options & Connection;
  }
  const endpoints = endpointsOf(environment);
  const tls = options.tls ?? (options.credentials === undefined ? tlsOf(environment) : undefined);
  // Nodes prefer a token to a certificate, so a token from the environment would override the option.
  const hasOwnCertificate = typeof options.tls === 'object' && options.tls?.cert !== undefined;
  const token = options.token ?? (hasOwnCertificate ? undefined : tokenOf(environment));
  const remote = endpoints.find((endpoint) => !isLoopback(endpoint));
  if (token !== undefined && !tls && options.credentials === undefined && remote !== undefined)
    throw new TypeError(
      `a token is not sent to ${remote} without TLS: set GEARMESH_TLS_CA to a file or to "system"`,
    );
  return { ...options, endpoints, tls, token, namespace };
}

function endpointsOf({ GEARMESH_ENDPOINT = '' }: Environment): string[] {
  const endpoints = GEARMESH_ENDPOINT.split(',').flatMap((endpoint) => endpoint.trim() || []);
  const problem = endpoints.map(addressProblem).find((found) => found !== null);
  if (problem !== undefined) throw new TypeError(`GEARMESH_ENDPOINT: ${problem}`);
  return endpoints.length > 0 ? endpoints : [DEFAULT_ENDPOINT];
}

function tlsOf(environment: Environment): SecurityOptions['tls'] {
  const cert = fileOf(environment, 'GEARMESH_CLIENT_CERT');
  const key = fileOf(environment, 'GEARMESH_CLIENT_KEY');
  if ((cert === null) !== (key === null))
    throw new TypeError('GEARMESH_CLIENT_CERT, GEARMESH_CLIENT_KEY: set both or neither');
  return tlsInFiles(fileOf(environment, 'GEARMESH_TLS_CA'), cert, key);
}

function tokenOf(environment: Environment): SecurityOptions['token'] {
  if (environment.GEARMESH_TOKEN) return tokenInText(environment.GEARMESH_TOKEN, 'GEARMESH_TOKEN');
  const file = fileOf(environment, 'GEARMESH_TOKEN_FILE');
  return file === null ? undefined : tokenInFile(file);
}

function fileOf(environment: Environment, source: string): GivenFile | null {
  const path = environment[source];
  return path ? { source, path, read: () => decodeText(readFileSync(path), 'the file') } : null;
}
