import type { ClientReadableStream, MethodDefinition } from '@grpc/grpc-js';
import {
  ClusterServiceService,
  type ReplaceNodeProgress,
} from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import { fromCluster, fromTimestamp } from '../../../shared/model/jobs/convert.js';
import { CALL_OPTIONS, checkOptions, READ_OPTIONS } from '../../../shared/model/known-options.js';
import type { CallOptions, ClusterInfo, ReadOptions, RecoveryInfo } from '../../../shared/model/types.js';
import { type Calls, callOnce, serverStream, unary } from '../connection/calls.js';
import { Delivery } from '../connection/delivery.js';
import { toRead } from '../connection/reads.js';
import { whenAborted } from '../connection/signals.js';
import { type CallStatus, errorOfCall, isRetryable } from '../connection/status.js';
import { timerMs } from '../connection/timers.js';
import { type ClusterSettings, fromSettings, toSettings } from './settings.js';

/** Options of `add`, `remove`, `promote` and `replace`. */
export interface ReplaceOptions {
  readonly signal?: AbortSignal;
  /**
   * Time limit, milliseconds. By default, the client's `timeoutMs` limits only the time for connecting to a node, and the
   * change has no limit. The change may continue after the limit; a second call resumes it.
   */
  readonly timeoutMs?: number;
  /** Called with a line of text for each step. */
  readonly onProgress?: (line: string) => void;
}

export interface RecoverOptions {
  readonly signal?: AbortSignal;
  /**
   * Time limit, milliseconds. By default, the client's `timeoutMs` limits only the time for connecting to a node, and the
   * recovery may take an hour.
   */
  readonly timeoutMs?: number;
  /** True: recovers the cluster. Default false: only reports what a recovery would restore. */
  readonly confirm?: boolean;
  /**
   * Keeps or deletes the API tokens. Required with `confirm` if there are tokens or grants, because the data of the node may lack later
   * revocations.
   */
  readonly tokens?: 'keep' | 'drop';
}

const RECOVER_MS = 3_600_000;

/** Administration of the cluster. Available as `client.cluster`. */
export class Cluster {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Returns the state of the cluster as seen by one node. With `consistency: 'eventual'` this works without a leader. */
  async get(options: ReadOptions = {}): Promise<ClusterInfo> {
    checkOptions(options, READ_OPTIONS);
    const request = toRead(options);
    return fromCluster(await unary(this.#calls, ClusterServiceService.getCluster, request, options, 'read'));
  }

  /**
   * Transfers leadership to another node. If `node` is '', the leader chooses its successor. Not retried when the outcome is
   * unknown.
   */
  async transferLeadership(
    node = '',
    options: CallOptions = {},
  ): Promise<{ readonly leader: string; readonly term: number; readonly revision: string }> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, ClusterServiceService.transferLeadership, { node }, options, 'once');
  }

  /** Returns the settings that all nodes share. Nodes of an older version omit the settings that they do not support. */
  async getSettings(options: ReadOptions = {}): Promise<ClusterSettings> {
    checkOptions(options, READ_OPTIONS);
    const request = toRead(options);
    const method = ClusterServiceService.getSettings;
    const { settings } = await unary(this.#calls, method, request, options, 'read');
    return settings === undefined ? {} : fromSettings(settings);
  }

  /**
   * Changes the given settings on all nodes. Rejects with INVALID_FIELD if a value is invalid, and with WRONG_STATE
   * if a setting needs a higher feature level; then nothing is changed. Rejects with RangeError for an unknown setting.
   */
  async changeSettings(
    changes: ClusterSettings,
    options: CallOptions = {},
  ): Promise<{ readonly revision: string }> {
    checkOptions(options, CALL_OPTIONS);
    const request = { settings: toSettings(changes) };
    return unary(this.#calls, ClusterServiceService.changeSettings, request, options, 'repeatable');
  }

  /**
   * Raises the feature level to the highest one that every member supports, without the usual delay. This cannot be
   * undone: older versions can no longer read the data. Rejects with WRONG_STATE if a member does not support the
   * next level.
   */
  async raiseFeatureLevel(
    options: CallOptions = {},
  ): Promise<{ readonly featureLevel: number; readonly revision: string }> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, ClusterServiceService.raiseFeatureLevel, {}, options, 'repeatable');
  }

  /**
   * Makes each node remove the bytes of the jobs that were deleted before this call from its files. Resolves at once: a node of `get`
   * is done when the `index` of its `erasure` has reached the returned one.
   */
  async requestErasure(options: CallOptions = {}): Promise<{ readonly index: number }> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, ClusterServiceService.requestErasure, {}, options, 'repeatable');
  }

  /**
   * Recovers the cluster from the data of one node, after a majority of the disks was lost or damaged. Changes
   * nothing unless `confirm` is true. Any node accepts the call. Not retried.
   */
  async recover(node: string, options: RecoverOptions = {}): Promise<RecoveryInfo> {
    checkOptions(options, { ...CALL_OPTIONS, confirm: true, tokens: ['keep', 'drop'] });
    const { signal, timeoutMs, confirm = false, tokens } = options;
    const [keepTokens, dropTokens] = [tokens === 'keep', tokens === 'drop'];
    const method = ClusterServiceService.recoverNode;
    const began = performance.now();
    await this.#calls.cursor.pool.updateCredentials();
    const { client } = await this.#calls.cursor.open(began + (timeoutMs ?? this.#calls.timeoutMs), 0, signal);
    const request = method.requestSerialize({ node, confirm, keepTokens, dropTokens });
    const { asOf, tokensDropped, ...found } = await callOnce(
      client,
      method,
      request,
      began + (timeoutMs ?? RECOVER_MS),
      signal,
    );
    if (confirm && dropTokens && !tokensDropped) {
      const message =
        'the cluster was recovered, but you must delete its API tokens: the node runs an older release, which keeps them';
      throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message, { outcome: 'UNKNOWN' });
    }
    return { ...found, asOf: fromTimestamp(asOf) };
  }

  /**
   * Replaces the lost or damaged disk of a node. The node is removed, added as a learner, and becomes a voter after it
   * has copied the state. Also stores a new address of the node. Resolves when the node is a voter, with the revision of this
   * change. Not retried.
   */
  replace(node: string, options: ReplaceOptions = {}): Promise<{ readonly revision: string }> {
    return this.#changeNodes(ClusterServiceService.replaceNode, { node }, options);
  }

  /**
   * Adds nodes that were started with `--join`. Resolves when they have caught up. They get a vote so that the number of voters is
   * odd. Not retried.
   */
  add(nodes: readonly string[], options: ReplaceOptions = {}): Promise<{ readonly revision: string }> {
    return this.#changeNodes(ClusterServiceService.addNodes, { nodes: [...nodes] }, options);
  }

  /** Removes nodes. Resolves when they have handed over their work. Rejects with WRONG_STATE if no majority would remain. Not retried. */
  remove(nodes: readonly string[], options: ReplaceOptions = {}): Promise<{ readonly revision: string }> {
    return this.#changeNodes(ClusterServiceService.removeNodes, { nodes: [...nodes] }, options);
  }

  /** Makes a learner a voter, even if the number of voters becomes even. Not retried. */
  promote(node: string, options: ReplaceOptions = {}): Promise<{ readonly revision: string }> {
    return this.#changeNodes(ClusterServiceService.promoteNode, { node }, options);
  }

  async #changeNodes<Request>(
    method: MethodDefinition<Request, ReplaceNodeProgress>,
    request: Request,
    options: ReplaceOptions,
  ): Promise<{ readonly revision: string }> {
    checkOptions(options, { ...CALL_OPTIONS, onProgress: true });
    const { cursor, timeoutMs } = this.#calls;
    const until = performance.now() + (options.timeoutMs ?? timeoutMs);
    await cursor.pool.updateCredentials();
    const delivery = new Delivery();
    const fail = (error: unknown): Promise<never> => Promise.reject(delivery.withOutcome(error));
    for (let tries = 1; ; tries++) {
      const { client, endpoint } = await cursor.open(until, 0, options.signal).catch(fail);
      try {
        delivery.sent();
        return await followChange(serverStream(client, method, request), until, options);
      } catch (error) {
        if (!(error instanceof GearmeshError)) throw error;
        delivery.ended(error.outcome);
        // The endpoints often include the node that waits to be added.
        if (error.outcome === 'UNKNOWN' || !isRetryable(error) || tries >= cursor.endpoints)
          return fail(error);
        cursor.failed(endpoint);
      }
    }
  }
}

/** Resolves when the stream of a change has ended. `until`: deadline by `performance.now()`, if `timeoutMs` is set. */
function followChange(
  stream: ClientReadableStream<ReplaceNodeProgress>,
  until: number,
  { signal, timeoutMs, onProgress }: ReplaceOptions,
): Promise<{ readonly revision: string }> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => stream.cancel();
    const late =
      timeoutMs === undefined ? undefined : setTimeout(onAbort, timerMs(until - performance.now()));
    whenAborted(signal, onAbort);
    let revision = '';
    stream.on('data', (progress: ReplaceNodeProgress) => {
      revision = progress.revision;
      if (progress.line !== '') onProgress?.(progress.line);
    });
    stream.on('error', () => {}); // the 'status' event always follows, with the same error
    stream.on('status', (status: CallStatus) => {
      signal?.removeEventListener('abort', onAbort);
      clearTimeout(late);
      if (status.code === 0) resolve({ revision });
      else if (signal?.aborted) reject(new AbortedError(signal, 'UNKNOWN'));
      else if (late !== undefined && performance.now() >= until - 1) reject(timedOut('the call', 'UNKNOWN'));
      else reject(errorOfCall(status));
    });
  });
}
