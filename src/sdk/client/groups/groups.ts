import { GroupServiceService } from '../../../../proto/gen/gearmesh/v1/group.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import {
  fromGroup,
  type NewGroup,
  toGroupState,
  toNewGroup,
} from '../../../shared/model/groups/group-convert.js';
import type {
  CancelGroupOptions,
  CloseGroupOptions,
  GroupInfo,
  GroupOptions,
  ListGroupsOptions,
  WaitOptions,
} from '../../../shared/model/groups/group-types.js';
import { converted, toCount } from '../../../shared/model/jobs/convert.js';
import { flag, milliseconds, requiredText } from '../../../shared/model/jobs/job-rules.js';
import {
  CALL_OPTIONS,
  type Known,
  READ_OPTIONS,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { delay, settledWithin } from '../connection/backoff.js';
import { type Calls, unary } from '../connection/calls.js';
import { pages, toRead } from '../connection/reads.js';
import type { Members } from '../submission/members.js';
import { insertClosing, type SqlConnection } from '../submission/outbox.js';
import type { JobIdGenerator } from '../submission/ulid.js';

const GROUP_OPTIONS: Known<GroupOptions> = {
  ...CALL_OPTIONS,
  id: true,
  name: true,
  parentId: true,
  keep: true,
  failFast: true,
  idleTimeoutMs: true,
  retentionMs: true,
};
const LIST_OPTIONS: Known<ListGroupsOptions> = {
  ...READ_OPTIONS,
  states: 'condition',
  name: 'condition',
  parentId: 'condition',
  pageSize: true,
};
/** Range of the pause between two reads of `watch`, milliseconds. */
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 1_000;

/** Parts of the client that groups and workflows use. */
export interface GroupsHost {
  readonly calls: Calls;
  readonly namespace: string;
  readonly ids: JobIdGenerator;
  readonly members: Members;
}

/** Creates a group, or returns the one with the same id and options. */
export async function createGroup(
  host: GroupsHost,
  group: NewGroup,
  options: CallOptions,
): Promise<GroupInfo> {
  const { calls, namespace, members } = host;
  const { createGroup: method } = GroupServiceService;
  // The caller begins again, so it will repeat the submissions that were rejected.
  members.forget(group.groupId);
  return fromGroup(await unary(calls, method, { ...group, namespace }, options, 'repeatable'));
}

/**
 * Management of groups: sets of jobs with a common end. Available as `client.groups`.
 *
 * @example
 * const { id: groupId } = await client.groups.create();
 * await client.submit('notify', 'album 7', { after: { groupId } });
 * await client.submitMany(files.map((payload) => ({ function: 'thumbnail', payload, groupId })));
 * await client.groups.close(groupId);
 */
export class Groups {
  readonly #host: GroupsHost;

  constructor(host: GroupsHost) {
    this.#host = host;
  }

  /**
   * Creates an open group. If a group with this id and the same options exists, returns it in its current state. Rejects with
   * ID_REUSED if its options differ. After an error with the outcome UNKNOWN, pass `metadata.groupId` of the error as `id`.
   */
  async create(options: GroupOptions = {}): Promise<GroupInfo> {
    const group = converted(() => {
      rejectUnknown('options', options, GROUP_OPTIONS);
      return toNewGroup(options.id ?? this.#host.ids.next(), options);
    });
    return createGroup(this.#host, group, options).catch((error: GearmeshError) => {
      throw error.withId('groupId', group.groupId);
    });
  }

  /**
   * Closes a group. It ends when all its members have ended, and accepts further members until then.
   *
   * The call first waits for the pending submissions of this client to the group; `timeoutMs` begins after that. If one of its
   * submissions since `create` was rejected, the group stays open, and the call rejects with the reason of that submission.
   * It also stays open if the members that this client has inserted into an outbox do not arrive within `timeoutMs`.
   */
  async close(groupId: string, options: CloseGroupOptions = {}): Promise<GroupInfo> {
    const { calls, members } = this.#host;
    const request = this.#request(groupId, options, { ...CALL_OPTIONS, ignoreRejected: true });
    if (await this.#settle(groupId, options)) await this.#waitForRows(groupId, options);
    const group = await unary(calls, GroupServiceService.closeGroup, request, options, 'repeatable');
    members.forget(groupId);
    return fromGroup(group);
  }

  /**
   * Closes a group through the outbox: if the transaction commits, and after the cluster has accepted the members whose rows were
   * inserted before. `connection` and `table` are those of `client.submitInTransaction`. Does not contact the cluster.
   */
  async closeInTransaction(
    connection: SqlConnection,
    groupId: string,
    options: { readonly table?: string; readonly ignoreRejected?: boolean } = {},
  ): Promise<void> {
    this.#request(groupId, options, { table: true, ignoreRejected: true });
    await this.#settle(groupId, options);
    await insertClosing(connection, groupId, options.table);
    this.#host.members.forget(groupId);
  }

  /** Waits for the pending submissions to a group, and rejects if one has failed. Returns false with `ignoreRejected`. */
  async #settle(groupId: string, { signal, ignoreRejected }: CloseGroupOptions): Promise<boolean> {
    const { members } = this.#host;
    const isStrict = !converted(() => flag('ignoreRejected', ignoreRejected));
    await settledWithin(members.settled(groupId), Infinity, signal);
    if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
    const cause = members.submitted(groupId)?.rejection;
    if (cause === undefined || !isStrict) return isStrict;
    const message =
      `the group was not closed, because the submission of a member failed: ${cause.message}. ` +
      'Submit the member again and close the group with ignoreRejected, or cancel the group';
    throw new GearmeshError(cause.code, cause.reason, message, { cause });
  }

  /** Waits until a group has at least as many members as this client has submitted, if some of them went into an outbox. */
  async #waitForRows(
    groupId: string,
    { signal, timeoutMs = this.#host.calls.timeoutMs }: CallOptions,
  ): Promise<void> {
    const { created = 0, rows = 0 } = this.#host.members.submitted(groupId) ?? {};
    const until = performance.now() + timeoutMs;
    for (let pauseMs = POLL_MS_MIN; rows > 0; pauseMs = Math.min(POLL_MS_MAX, pauseMs * 1.5)) {
      const { state, counts } = await this.get(groupId, { signal });
      const missing = created + rows - counts.jobs - counts.coalesced;
      if (missing <= 0 || state !== 'open') return;
      if (performance.now() >= until) {
        const message =
          `the group was not closed, because members have not arrived from the outbox: ${missing}. ` +
          'Use groups.closeInTransaction, or ignoreRejected if their transaction was rolled back';
        throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
      }
      await delay(Math.min(pauseMs, until - performance.now()), signal);
    }
  }

  /** Closes a group and its nested groups, and cancels their members, except the clean-up. Rejects with WRONG_STATE if it has succeeded or failed. */
  async cancel(groupId: string, options: CancelGroupOptions = {}): Promise<GroupInfo> {
    const request = this.#request(groupId, options, { ...CALL_OPTIONS, cleanUp: true });
    const cleanUp = converted(() => flag('cleanUp', options.cleanUp ?? true));
    // In nodes of 0.8.0, CancelGroup always stops the clean-up.
    const method = cleanUp ? GroupServiceService.windDownGroup : GroupServiceService.cancelGroup;
    return fromGroup(await unary(this.#host.calls, method, { ...request, cleanUp }, options, 'repeatable'));
  }

  /**
   * Deletes a group that has ended, with its nested groups. Its id can then be used again. Rejects with WRONG_STATE if the group
   * has not ended, or if an unfinished job names it in `after`.
   */
  async delete(groupId: string, options: CallOptions = {}): Promise<Change> {
    const request = this.#request(groupId, options, CALL_OPTIONS);
    return unary(this.#host.calls, GroupServiceService.deleteGroup, request, options, 'consuming');
  }

  /** Returns a group. Rejects with NOT_FOUND. `client.list({ groupId })` returns its members. */
  async get(groupId: string, options: ReadOptions = {}): Promise<GroupInfo> {
    const request = { ...this.#request(groupId, options, READ_OPTIONS), ...toRead(options) };
    return fromGroup(await unary(this.#host.calls, GroupServiceService.getGroup, request, options, 'read'));
  }

  /** Iterates over groups, newest first. Pages are fetched on demand; `timeoutMs` applies to each page. */
  async *list(options: ListGroupsOptions = {}): AsyncGenerator<GroupInfo, void, undefined> {
    const { calls, namespace } = this.#host;
    const request = converted(() => {
      rejectUnknown('options', options, LIST_OPTIONS);
      const { states = [], name = '', parentId = '' } = options;
      if (!Array.isArray(states)) throw new TypeError('states: expected a list');
      return {
        namespace,
        states: states.map(toGroupState),
        name: name === '' ? '' : requiredText('name', name),
        parentId: parentId === '' ? '' : requiredText('parentId', parentId),
        pageSize: toCount('pageSize', options.pageSize) ?? 0,
        ...toRead(options),
      };
    });
    const read = (pageToken: string) =>
      unary(calls, GroupServiceService.listGroups, { ...request, pageToken }, options, 'read');
    for await (const page of pages(read)) yield* page.groups.map(fromGroup);
  }

  /**
   * Waits for the end of a group, and returns it, also if it has failed. Reads the group at least once a second. Rejects with
   * TIMED_OUT after `timeoutMs`, and like `get` if no node answers within the client's `timeoutMs`.
   */
  async wait(groupId: string, options: WaitOptions = {}): Promise<GroupInfo> {
    let last: GroupInfo | undefined;
    for await (last of this.watch(groupId, options));
    return last!;
  }

  /**
   * Yields the group at once, whenever a read shows a change, and finally at its end. Reads and rejects as `wait` does.
   *
   * @example
   * for await (const { counts } of client.groups.watch(id)) console.log(`${counts.succeeded} of ${counts.jobs}`);
   */
  async *watch(groupId: string, options: WaitOptions = {}): AsyncGenerator<GroupInfo, void, undefined> {
    this.#request(groupId, options, CALL_OPTIONS);
    const { signal, timeoutMs = Infinity } = options;
    if (timeoutMs !== Infinity) converted(() => milliseconds('timeoutMs', timeoutMs, 1));
    const until = performance.now() + timeoutMs;
    let shown = '';
    for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(POLL_MS_MAX, pauseMs * 1.5)) {
      const leftMs = until - performance.now();
      if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
      if (leftMs <= 0) throw timedOut('the wait for the group', 'NOT_APPLIED');
      const group = await this.get(groupId, {
        signal,
        timeoutMs: Math.min(leftMs, this.#host.calls.timeoutMs),
      });
      const content = JSON.stringify(group);
      if (content !== shown) yield group;
      shown = content;
      if (group.state !== 'open' && group.state !== 'closed') return;
      await delay(Math.min(pauseMs, until - performance.now()), signal);
    }
  }

  /** Checks the arguments of a call for one group. Throws INVALID_FIELD. */
  #request<Options>(groupId: string, options: Options, known: Known<NoInfer<Options>>) {
    return converted(() => {
      rejectUnknown('options', options, known);
      return { namespace: this.#host.namespace, groupId: requiredText('groupId', groupId) };
    });
  }
}
