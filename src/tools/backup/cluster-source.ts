import {
  BackupServiceService,
  type ReadLogResponse,
  type ReadStateResponse,
} from '../../../proto/gen/gearmesh/v1/backup.js';
import { ClusterServiceService, GetClusterRequest } from '../../../proto/gen/gearmesh/v1/cluster.js';
import { Consistency } from '../../../proto/gen/gearmesh/v1/common.js';
import type { BlobRef } from '../../cluster/state/types.js';
import { serverStream, unary } from '../../sdk/client/connection/calls.js';
import { Credentials } from '../../sdk/client/connection/credentials.js';
import { Cursor, EndpointPool } from '../../sdk/client/connection/endpoints.js';
import { isRetryable } from '../../sdk/client/connection/status.js';
import type { Method } from '../../sdk/client/connection/stream.js';
import { isSlowReader, messages } from '../../sdk/client/payloads/download.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { toTimestamp } from '../../shared/model/jobs/convert.js';
import type { ClusterName } from './archive.js';

/** Longest wait for a message of a stream. A node that writes its snapshot sends nothing meanwhile. */
const IDLE_MS = 60_000;
const SNAPSHOT_IDLE_MS = 3_600_000;
const CONNECT_MS = 2_000;
/** Bytes that the node may send per round trip. A backup has at most two streams, so it can afford more than a client. */
const WINDOW_BYTES = 4 << 20;

export interface SourceOptions {
  readonly connection: ConstructorParameters<typeof Credentials>[0] & {
    readonly endpoints: readonly string[];
  };
  /** Longest time to wait for a node, ms. */
  readonly timeoutMs: number;
  /** Time for which every endpoint may refuse connections, ms. Default: `timeoutMs`. */
  readonly refusedMs?: number | undefined;
  readonly signal: AbortSignal;
}

/** Reads from one node of a cluster, because only that node keeps what a running backup needs. Throws GearmeshError. */
export class ClusterSource {
  readonly #options: SourceOptions;
  readonly #cursor: Cursor;
  #isFirst = true;

  constructor(options: SourceOptions) {
    const { connection, refusedMs } = options;
    const { endpoints } = connection;
    const credentials = new Credentials(connection, endpoints);
    this.#options = options;
    this.#cursor = new Cursor(
      new EndpointPool({
        endpoints,
        credentials,
        channelOptions: { 'grpc-node.flow_control_window': WINDOW_BYTES },
        connectTimeoutMs: CONNECT_MS,
        refusedMs,
      }),
      0,
      { first: 0 },
    );
  }

  /** Selects a node that answers. The first call prefers a follower, because a busy leader delays all clients. */
  async connect(): Promise<{ readonly node: string; readonly cluster: ClusterName }> {
    const cursor = this.#cursor;
    const request = GetClusterRequest.create({ consistency: Consistency.EVENTUAL });
    const { id, name, leader, answeredBy } = await this.#call(ClusterServiceService.getCluster, request);
    const triesNext = this.#isFirst && answeredBy === leader && cursor.endpoints > 1;
    this.#isFirst = false;
    if (!triesNext) return { node: answeredBy, cluster: { id, name } };
    cursor.prefer((cursor.endpoint + 1) % cursor.endpoints);
    return this.connect();
  }

  /** Returns true if another attempt may avoid the error. The next `connect` then begins with the next node. */
  canRetry(error: unknown): boolean {
    if (!(error instanceof GearmeshError)) return false;
    // The node keeps its data for a reader that was too slow.
    if (isSlowReader(error)) return true;
    // A file with a token or a certificate is read again.
    if (error.code === 'UNAUTHENTICATED') return this.#cursor.pool.credentials.isRenewable;
    const isTemporary =
      isRetryable(error) ||
      ['TIMED_OUT', 'LIMIT_REACHED', 'CONNECTION_FAILED'].includes(error.reason) ||
      error.code === 'DATA_LOSS' ||
      isGone(error);
    if (isTemporary) this.#cursor.failed(this.#cursor.endpoint);
    return isTemporary;
  }

  state(): AsyncGenerator<ReadStateResponse> {
    return this.#stream(BackupServiceService.readState, {}, SNAPSHOT_IDLE_MS);
  }

  log(clusterId: string, fromIndex: number, storedIndex: number): AsyncGenerator<ReadLogResponse> {
    return this.#stream(BackupServiceService.readLog, { clusterId, fromIndex, storedIndex }, IDLE_MS);
  }

  async *blob({ id, size, digest }: BlobRef): AsyncGenerator<Uint8Array> {
    const request = { blob: { id, size, sha256: digest } };
    for await (const { data } of this.#stream(BackupServiceService.readBlob, request, IDLE_MS)) yield data;
  }

  /**
   * Records the time of a stored backup in the cluster; 0 withdraws the record. `continuous`: the backup is a copy of the log.
   * Returns null, or the reason why the cluster has not recorded it.
   */
  async note(wall: number, continuous = false): Promise<string | null> {
    try {
      const lost = wall === 0;
      const completeAt = lost ? undefined : toTimestamp('time', new Date(wall));
      await this.#call(BackupServiceService.noteBackup, { completeAt, continuous, lost });
      return null;
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      return `the cluster has not recorded the backup for its metrics: ${error.message}`;
    }
  }

  close(): void {
    this.#cursor.pool.close();
  }

  #call<Q, R>(method: Method<Q, R>, request: Q): Promise<R> {
    const { timeoutMs, signal } = this.#options;
    return unary({ cursor: this.#cursor, timeoutMs }, method, request, { signal }, 'read');
  }

  async *#stream<Q, R>(method: Method<Q, R>, request: Q, idleMs: number): AsyncGenerator<R> {
    const { signal } = this.#options;
    const { pool, endpoint } = this.#cursor;
    await pool.updateCredentials();
    const stream = serverStream(await pool.link(endpoint, 0).open(), method, request);
    try {
      yield* messages(stream, { idleMs, signal });
    } finally {
      stream.cancel();
    }
  }
}

/** True if the node no longer has the requested log entry or blob. */
export function isGone(error: unknown): boolean {
  return error instanceof GearmeshError && error.code === 'NOT_FOUND';
}
