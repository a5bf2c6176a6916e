import type { Core } from '../../../src/cluster/state/interface.js';
import type { Effects, GroupView, JobEventKind, JobSpec, JobView } from '../../../src/cluster/state/types.js';
import { endOf } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { Ending, RelationEvent } from '../../checker/journal/relation-events.js';
import type { Scribe } from './journal.js';

interface KnownJob {
  readonly job: string;
  /** The state in which the job has ended; '': it is live. */
  endState: string;
}

export function uniqueKeyOf({ function: fn, uniqueKey }: Pick<JobSpec, 'function' | 'uniqueKey'>): string {
  return uniqueKey === '' ? '' : `${fn}/${uniqueKey}`;
}

/** Records the jobs and groups of one namespace. Users announce each request before they send it. */
export class RelationScribe implements Scribe<RelationEvent> {
  readonly entries: JournalEntry<RelationEvent>[] = [];
  /** By their ids. */
  readonly specs = new Map<string, JobSpec>();
  /** Ids of the groups that users create, and of those that they cancel. */
  readonly groupIds = new Set<string>();
  readonly doomedIds = new Set<string>();
  /** Ids of the groups that users create with a fingerprint. */
  readonly workflowIds = new Set<string>();
  readonly #namespace: string;
  /** By seq. */
  readonly #jobs = new Map<number, KnownJob>();
  /** By token. */
  readonly #leases = new Map<number, string>();
  /** By id: the view of a stored group at the last look. */
  readonly #groups = new Map<string, GroupView>();
  readonly #doomed = new Set<number>();
  /** The last `shown` event of each group, and the last `totals` event at 0, as text. */
  readonly #shown = new Map<number, string>();

  /** Returns the number of jobs outside the namespace that are rightly blocked. */
  blockedElsewhere = (): number => 0;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  listen(core: Core, events: RelationEvent[]): Partial<Effects> {
    const release = (token: number): void => {
      const job = this.#leases.get(token);
      if (this.#leases.delete(token)) events.push({ type: 'released', job: job! });
    };
    return {
      job: (seq, kind) => this.#changed(core, events, seq, kind),
      assigned: (_session, _epoch, seq, token) => {
        const job = this.#jobs.get(seq)?.job;
        if (job === undefined) return;
        this.#readGroups(core, events);
        this.#leases.set(token, job);
        const view = core.assignedJob(seq)!;
        events.push({
          type: 'leased',
          job,
          payload: Buffer.from(view.payload).toString(),
          uniqueKey: uniqueKeyOf(view),
        });
      },
      leaseLost: (_session, _epoch, _seq, token) => release(token),
      outcome: (_position, token, refusal) => refusal === null && release(token),
      submitted: (_position, disposition, seq) => {
        if (disposition !== 'created' && this.#jobs.has(seq)) this.#joined(core, events, seq);
      },
      command: () => this.#readGroups(core, events),
    };
  }

  finish(core: Core, events: RelationEvent[]): void {
    this.#readGroups(core, events);
    const show = (subject: number, event: RelationEvent): void => {
      const text = JSON.stringify(event);
      if (this.#shown.get(subject) !== text) events.push(event);
      this.#shown.set(subject, text);
    };
    if (events.length > 0)
      for (const { seq, state, counts } of this.#groups.values())
        show(seq, { type: 'shown', group: seq, state, counts });
    const { blockedJobs, windows: all, importWindows } = core.counts();
    const windows = all - importWindows;
    show(0, { type: 'totals', blockedJobs: blockedJobs - this.blockedElsewhere(), windows });
  }

  /** The group of the submission is the youngest one whose count `coalesced` has risen. */
  #joined(core: Core, events: RelationEvent[], seq: number): void {
    const before = new Map(this.#groups);
    this.#readGroups(core, events);
    const risen = [...this.#groups.values()].filter(
      ({ id, counts }) => counts.coalesced > (before.get(id)?.counts.coalesced ?? 0),
    );
    if (risen.length > 0)
      events.push({
        type: 'joined',
        job: this.#jobs.get(seq)!.job,
        group: Math.max(...risen.map((one) => one.seq)),
      });
  }

  #changed(core: Core, events: RelationEvent[], seq: number, kind: JobEventKind): void {
    if (kind === 'accepted') this.#accept(core, events, seq);
    const known = this.#jobs.get(seq);
    if (known === undefined) return;
    const { job, endState } = known;
    if (kind === 'deleted') {
      events.push({ type: 'deleted', job });
    } else if (kind === 'queued' && endState !== '') {
      this.#readGroups(core, events);
      known.endState = '';
      events.push({
        type: 'retried',
        job,
        mayStopKey: endState === 'failed' && !!core.assignedJob(seq)!.key,
      });
    } else if (kind === 'ended') {
      this.#readGroups(core, events);
      const view = core.job(seq)!;
      known.endState = view.state;
      events.push({
        type: 'ended',
        job,
        ending: endingOf(view),
        isSuperseded: view.error?.code === 'SUPERSEDED',
        uniqueKey: uniqueKeyOf(view),
      });
      // Such a record can vanish without a further effect.
      if (view.retentionMs === 0) events.push({ type: 'deleted', job });
    }
  }

  #accept(core: Core, events: RelationEvent[], seq: number): void {
    if (core.assignedJob(seq)!.namespace !== this.#namespace) return;
    const view = core.job(seq)!;
    const relations = this.specs.get(view.id)?.relations;
    const asked = relations?.after.filter(({ id }) => id !== '') ?? [];
    this.#readGroups(core, events);
    this.#jobs.set(seq, { job: view.id, endState: '' });
    events.push({
      type: 'accepted',
      job: view.id,
      group: this.#groups.get(relations?.groupId ?? view.groupId ?? '')?.seq ?? 0,
      // Only the view has the id of a job that a predecessor joined, and the conditions of followers and of the jobs of a fan-out.
      after: [...asked, ...(view.after ?? []).slice(asked.length)].map(({ isGroup, id, on }, at) => ({
        of: isGroup ? this.#groups.get(id)!.seq : view.after![at]!.id,
        on: endOf(on),
        isUndo: on === 'undo',
      })),
      isTemplate: relations?.after.some(({ on }) => on === 'each'),
      uniqueKey: uniqueKeyOf(view),
      windowMs: relations?.unique?.windowMs ?? 0,
      fromEnd: relations?.unique?.fromEnd ?? false,
    });
  }

  /** Groups have no effects of their own, so they are read before each event that can depend on them. */
  #readGroups(core: Core, events: RelationEvent[]): void {
    for (const id of this.groupIds) {
      const view = core.group(this.#namespace, id);
      let before = this.#groups.get(id);
      if (before !== undefined && before.seq !== view?.seq) {
        events.push({ type: 'group-deleted', group: before.seq });
        this.#groups.delete(id);
        this.doomedIds.delete(id);
        before = undefined;
      }
      if (view === null) continue;
      const { seq: group, failFast } = view;
      this.#groups.set(id, view);
      if (before === undefined)
        events.push({
          type: 'created',
          group,
          parent: this.#groups.get(view.parentId)?.seq ?? 0,
          failFast,
          isStep: this.workflowIds.has(view.parentId),
        });
      if (this.doomedIds.has(id) && !this.#doomed.has(group)) {
        this.#doomed.add(group);
        events.push({ type: 'doomed', group });
      }
      if (view.abandoned && !before?.abandoned) events.push({ type: 'abandoned', group });
      if (view.state !== 'open' && (before?.state ?? 'open') === 'open')
        events.push({ type: 'closed', group });
    }
  }
}

function endingOf({ state, error }: JobView): Ending {
  if (state === 'succeeded') return state;
  const code = state === 'cancelled' ? error?.code : '';
  return code === 'SKIPPED' ? 'skipped' : code === 'NOT_NEEDED' ? 'notNeeded' : 'failed';
}
