import type { ErrorCode } from '../../../cluster/state/errors.js';
import type { Client, GearmeshError, Reason } from '../../../sdk/client/index.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import { type Command, commandLine } from '../../../shared/base/text/command-line.js';
import { CliError } from '../cli-error.js';
import type { CliCommand } from '../command.js';
import type { CliContext } from '../context.js';
import { duration } from '../flags/values.js';
import { clusterTrouble, reportTrouble } from './cluster-trouble.js';
import {
  type Connection,
  type ConnectionFlags,
  connectionOf,
  DEFAULT_ENDPOINT,
  endpointList,
} from './connection.js';
import { addCredentialFlags, credentialFlags } from './credentials.js';
import { securityHint } from './security-hints.js';

/** Flags of all commands that connect to a cluster. */
export interface ClusterFlags extends ConnectionFlags {
  readonly namespace?: string;
  readonly timeout?: number;
  readonly json?: boolean;
}

/**
 * A command without --timeout fails once all nodes have refused connections for this many milliseconds. That is long enough for a
 * node to restart.
 */
export const REFUSED_MS = 2_000;

export const EVENTUAL_HELP =
  'Show what the contacted node knows, which may be out of date. Works without a leader.';

/**
 * Adds the flags for connecting to a cluster. `json` false: the command prints no data and has no --json. `namespace` false: the
 * command has no --namespace. `timeout`: description of --timeout, if it differs from the usual one.
 */
export function addClusterFlags(
  command: CliCommand,
  o: { json?: boolean; namespace?: boolean; timeout?: string } = {},
): CliCommand {
  command.option(
    '-e, --endpoint <HOST:PORT>',
    'Address of a node. For several nodes, repeat the flag or separate the addresses by commas. ' +
      `Default: GEARMESH_ENDPOINT, or ${DEFAULT_ENDPOINT}.`,
    (text: string, before: readonly string[] = []) => [...before, ...endpointList(text)],
  );
  if (o.namespace !== false) {
    command.option('-n, --namespace <NAME>', 'Namespace. Default: GEARMESH_NAMESPACE, or "default".');
  }
  command.option('--timeout <DURATION>', o.timeout ?? 'Longest time to wait, e.g. 10s.', duration);
  if (o.json !== false) command.option('--json', 'Print JSON.');
  return addCredentialFlags(command);
}

export function namespaceOf(context: CliContext, flags: ClusterFlags): string {
  return flags.namespace ?? (context.environment.GEARMESH_NAMESPACE || 'default');
}

/** Returns a command for the user to run next. It has the cluster and the credentials of `flags`. */
export function clusterCommandLine(flags: ClusterFlags, next: Command): string {
  return commandLine(next, { endpoint: flags.endpoint?.join(','), ...credentialFlags(flags) });
}

/** As `clusterCommandLine`, for a command in the same namespace. */
export function nextCommand(context: CliContext, flags: ClusterFlags, next: Command): string {
  const namespace = flags.namespace ?? context.environment.GEARMESH_NAMESPACE;
  return clusterCommandLine(flags, { ...next, flags: { ...next.flags, namespace } });
}

/**
 * Runs `use` with a client for the nodes in the flags. Converts errors of the SDK to CliError, which has the exit code.
 * `isRepair`: the command is intended for a cluster without a leader, so it does not report a missing leader.
 */
export async function withClient<T>(
  context: CliContext,
  flags: ClusterFlags,
  use: (client: Client) => Promise<T>,
  { isRepair = false } = {},
): Promise<T> {
  const sdk = await import('../../../sdk/client/index.js');
  const connection = connectionOf(context, flags);
  const client = new sdk.Client({
    ...connection,
    namespace: namespaceOf(context, flags),
    order: 'listed',
    ...(flags.timeout === undefined ? { refusedMs: REFUSED_MS } : { timeoutMs: flags.timeout }),
  });
  const stopReporting = isRepair ? () => {} : reportTrouble(context, connection);
  try {
    return await use(client);
  } catch (error) {
    stopReporting();
    const known = error instanceof sdk.GearmeshError ? cliError(error) : error;
    if (isRepair || !(known instanceof CliError)) throw known;
    const isCertain = error instanceof sdk.GearmeshError && error.outcome === 'NOT_APPLIED';
    throw await explainFailure(known, connection, isCertain);
  } finally {
    stopReporting();
    await client.close();
  }
}

/**
 * Adds the cause to an error if the cluster has no leader or is unreachable. `isCertain`: the command is known to have changed
 * nothing.
 */
async function explainFailure(
  error: CliError,
  connection: Connection,
  isCertain: boolean,
): Promise<CliError> {
  const { exit, message, hint } = error;
  if (exit !== 'TIMEOUT' && exit !== 'UNAVAILABLE' && exit !== 'UNKNOWN') return error;
  const trouble = await clusterTrouble(connection);
  // Two messages about the same connection can differ after the first ": ", for example in a timestamp.
  const subject = trouble?.match(/^cannot connect to \S+: /)?.[0];
  if (trouble === null || message.includes(subject ?? trouble)) return error;
  return new CliError(exit === 'TIMEOUT' && isCertain ? 'UNAVAILABLE' : exit, `${trouble}; ${message}`, hint);
}

/**
 * Extracts the string literals from the SDK's `Reason`. That type also allows any string, because newer servers may add reasons.
 */
type Named<R> = R extends string ? (string extends R ? never : R) : never;

/** Exit code of each error reason. A reason that is missing here is a compile error. */
export const EXIT_OF_REASON = {
  INVALID_FIELD: 'USAGE',
  PAYLOAD_TOO_LARGE: 'LIMIT',
  LIMIT_REACHED: 'LIMIT',
  NOT_FOUND: 'NOT_FOUND',
  ID_REUSED: 'CONFLICT',
  ID_TOO_OLD: 'UNKNOWN',
  ID_IN_FUTURE: 'USAGE',
  LEASE_LOST: 'CONFLICT',
  SESSION_UNKNOWN: 'CONFLICT',
  WRONG_STATE: 'CONFLICT',
  NO_LEADER: 'UNAVAILABLE',
  OUTCOME_UNKNOWN: 'UNKNOWN',
  SHUTTING_DOWN: 'UNAVAILABLE',
  CANCELLED: 'TIMEOUT',
  UNAUTHENTICATED: 'PERMISSION',
  PERMISSION_DENIED: 'PERMISSION',
  INTERNAL: 'DEFECT',
  CONNECTION_FAILED: 'UNAVAILABLE',
  CREDENTIALS_FAILED: 'USAGE',
  CONNECTION_LOST: 'UNAVAILABLE',
  TIMED_OUT: 'TIMEOUT',
  ABORTED: 'INTERRUPTED',
  CLOSED: 'INTERRUPTED',
  PAYLOAD_STREAM_FAILED: 'FAILED',
  PAYLOAD_LOST: 'UNAVAILABLE',
  INVALID_RESULT: 'FAILED',
  JOB_FAILED: 'FAILED',
  JOB_CANCELLED: 'FAILED',
  JOB_EXPIRED: 'FAILED',
  OTHER: 'FAILED',
} as const satisfies Record<ErrorCode | Named<Reason>, ExitName>;

/** Converts an error of the SDK to a message, a hint and an exit code. */
export function cliError(thrown: GearmeshError): CliError {
  // The message of the SDK names a cure for programs.
  if (thrown.reason === 'PAYLOAD_LOST' && thrown.outcome !== 'UNKNOWN' && thrown.cause instanceof Error) {
    const hint = 'the input cannot be read again: repeat the command, or pass a regular file with --file';
    return new CliError(EXIT_OF_REASON.PAYLOAD_LOST, thrown.cause.message, hint);
  }
  const error = connectionFailure(thrown) ?? thrown;
  const exits: Readonly<Record<string, ExitName>> = EXIT_OF_REASON;
  let exit = exits[error.reason] ?? 'FAILED';
  // The exit code UNAVAILABLE promises that nothing was changed.
  if (exit === 'UNAVAILABLE' && error.outcome === 'UNKNOWN') exit = 'UNKNOWN';
  const fields = error.violations
    .map((v) => `${v.field}: ${v.description}`)
    .filter((line) => !error.message.includes(line));
  // The message of a TLS problem ends with a cure in terms of the options of the SDK.
  const message =
    error.metadata.tls === undefined ? error.message : (error.metadata.problem ?? error.message);
  return new CliError(
    exit,
    message,
    [...fields, securityHint(error) ?? hintFor(error)].filter((l) => l !== '').join('\n'),
  );
}

/** Returns the connection error that caused a call to time out; null for other errors. */
function connectionFailure(error: GearmeshError): GearmeshError | null {
  const cause = error.cause as Partial<GearmeshError> | undefined;
  if (error.reason !== 'TIMED_OUT' || error.outcome !== 'NOT_APPLIED') return null;
  return cause?.reason === 'CONNECTION_FAILED' ? (cause as GearmeshError) : null;
}

function hintFor(error: GearmeshError): string {
  if (error.reason === 'CONNECTION_FAILED') {
    return (
      'check that the node is running and that --endpoint names its gRPC port\n' +
      '"gearmesh dev" starts a local cluster; --timeout 30s waits for a cluster that is starting'
    );
  }
  if (error.reason === 'LIMIT_REACHED' && error.metadata.limit !== undefined) {
    return `limit ${error.metadata.limit} = ${error.metadata.value ?? '?'}`;
  }
  return '';
}
