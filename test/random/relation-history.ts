import { expect } from 'vitest';
import { changeJobs } from '../../src/cluster/state/commands/change-jobs.js';
import {
  groupCancel,
  groupClose,
  groupCreate,
  groupDelete,
  groupWindDown,
} from '../../src/cluster/state/commands/groups.js';
import { makeRoom } from '../../src/cluster/state/commands/make-room.js';
import { moveJobs } from '../../src/cluster/state/commands/move-jobs.js';
import { queueDefaults } from '../../src/cluster/state/commands/queues.js';
import { updateJob } from '../../src/cluster/state/commands/update-job.js';
import {
  type After,
  ALL_ON,
  type Core,
  JOB_STATES,
  type JobSpec,
  type Unique,
} from '../../src/cluster/state/index.js';
import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../src/cluster/state/levels.js';
import type { RelationEvent } from '../checker/journal/relation-events.js';
import { RelationModel } from '../checker/journal/relations.js';
import { withListeners } from '../simulator/journal/journal.js';
import { RelationScribe } from '../simulator/journal/relation-scribe.js';
import { complete, fail } from '../unit/cluster/state/fixture.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { expectNothingLeft, isLive, jobsOf, NAMESPACES, runAllJobs } from './drain.js';
import { FUNCTIONS, History, type Step } from './history.js';

const [namespace] = NAMESPACES;
const GROUP_IDS = [...'abcdefghijkl'];
const DAMAGED = [
  /^jobs\/0/,
  /^jobs\/1/,
  /^groups/,
  /^cohorts/,
  /^predecessors/,
  /^guests/,
  /^windows/,
  /^keys/,
];
const NO_RULE: Unique = { waiting: false, replace: false, maxDelayMs: 0, windowMs: 0, fromEnd: false };

/** A random history with groups, conditions and rules for unique keys, which the model of the checker follows. */
export class RelationHistory extends History {
  /** Dispositions, refusals, error codes and events that have occurred. */
  readonly seen = new Set<string>();
  readonly #scribe = new RelationScribe(namespace);
  readonly #below: (end: number) => number;

  constructor(seed: number) {
    super();
    const below = seeded(seed).below;
    this.#below = below;
    const { fixture } = this;
    const { core } = fixture;
    const model = new RelationModel();
    const apply = core.apply.bind(core);
    core.apply = (index, entry, effects) => {
      const events: RelationEvent[] = [];
      apply(index, entry, withListeners(effects, [this.#scribe.listen(core, events)]));
      this.#scribe.finish(core, events);
      const { elapsedUs, wall } = core;
      model.apply({ index, at: 0, elapsedUs, wall, hasWorkLeft: core.nextDue().hasWork, events });
      expect(model.violations).toEqual([]);
      for (const event of events) if (event.type === 'joined') this.checker.noteGuest(event.job);
      for (const event of events)
        this.seen.add(
          event.type === 'ended' ? (event.isSuperseded ? 'superseded' : event.ending) : event.type,
        );
    };
    fixture.do((b) => b.level(SERVED_LEVEL));
    const limits = {
      groupsMax: 6 + below(8),
      keptJobsMax: 8 + below(40),
      cohortsMax: 10 + below(60),
      windowsMax: 2 + below(9),
    };
    fixture.do((b) => b.settings({ ...limits, sweepSteps: this.#pick([2, 10, 1_000, 1_000]) }));
    if (below(2) === 0)
      fixture.do((b) => b.queueFlow(namespace, 'f', { ordered: true, stopAfterFailure: below(2) === 0 }));
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)]!;
  }

  #step(kind: number): Step {
    return { kind, a: this.#below(1000), b: this.#below(1000), c: this.#below(1000) };
  }

  /** Applies one random command. */
  next(): void {
    const { fixture } = this;
    if (fixture.core.lastBatch(fixture.incarnation) < 0) this.run(this.#step(36));
    const kind = this.#below(100);
    if (kind < 4) fixture.do((b) => b.level(SUPPORTED_LEVEL));
    if (kind > 96) fixture.do(makeRoom({ spared: 0 }).encode);
    if (kind < 24) this.#submit();
    else if (kind < 36) this.#changeGroup();
    else if (kind < 54) this.#work();
    else if (kind < 66) this.#changeJob();
    else if (kind < 71) this.#wait();
    else if (kind < 72) this.changeFlow(this.#step(0));
    else if (kind < 78) this.run(this.#step(54));
    else this.run(this.#step(8 + this.#below(39)));
  }

  /** Mostly a group that has not ended. */
  #group(): string {
    const live = GROUP_IDS.filter((id) => this.fixture.core.group(namespace, id)?.finishedWall === 0);
    return this.#pick(live.length > 0 && this.#below(5) > 0 ? live : GROUP_IDS);
  }

  #condition(): After {
    const isGroup = this.#below(3) === 0 || this.ids.length === 0;
    const id = isGroup ? this.#group() : this.#pick(this.ids.slice(-8));
    return { isGroup, id, on: this.#pick(['succeeded', ...ALL_ON]) };
  }

  #rule(): Unique {
    if (this.#below(3) === 0)
      return { ...NO_RULE, windowMs: 1 + this.#below(1_500), fromEnd: this.#below(2) === 0 };
    const replace = this.#below(4) > 0;
    return {
      ...NO_RULE,
      waiting: this.#below(4) > 0,
      replace,
      maxDelayMs: replace ? this.#pick([0, 150]) : 0,
    };
  }

  #newSpec(): JobSpec {
    const below = this.#below;
    if (below(12) === 0 && this.ids.length > 0) return this.#scribe.specs.get(this.#pick(this.ids))!;
    const unique = below(3) === 0 ? this.#rule() : null;
    const after = Array.from({ length: unique?.waiting ? 0 : this.#pick([0, 0, 1, 1, 2]) }, () =>
      this.#condition(),
    );
    const groupId = below(2) === 0 ? this.#group() : '';
    const uniqueKey = unique !== null || below(8) === 0 ? `k${below(2)}` : '';
    if (groupId !== '' && uniqueKey === '' && below(3) === 0) {
      const lists = jobsOf(this.fixture.core).filter((job) => job.namespace === namespace && job.attempt > 0);
      after.unshift({ isGroup: false, id: this.#pick(lists)?.id ?? '', on: 'each' });
    }
    for (const [at, one] of after.entries())
      if (one.on === 'each' && (at > 0 || one.isGroup || groupId === '' || uniqueKey !== ''))
        after[at] = { ...one, on: 'succeeded' };
    const isPlain = unique === null && after.length === 0 && groupId === '';
    const spec = this.fixture.spec({
      ...this.spec(this.#step(0)),
      id: this.fixture.id(),
      uniqueKey,
      waits: below(10) === 0,
      relations: isPlain ? undefined : { groupId, after, unique, readable: null, writable: null },
    });
    this.ids.push(spec.id);
    this.#scribe.specs.set(spec.id, spec);
    return spec;
  }

  #submit(): void {
    const { fixture } = this;
    const specs = Array.from({ length: this.#pick([1, 1, 2, 4]) }, () => this.#newSpec());
    this.waits = specs.map(({ waits }) => waits === true);
    const { submissions } = fixture.do((b) => {
      if (this.#below(3) === 0) b.submitAll(namespace, specs);
      else for (const spec of specs) b.submit(namespace, spec);
    });
    for (const { disposition, refusal, limit } of submissions.values())
      this.seen.add(refusal === null ? disposition : limit);
  }

  #changeGroup(): void {
    const below = this.#below;
    const kind = below(12);
    const group = {
      namespace,
      id: kind < 6 || kind === 11 ? this.#pick(GROUP_IDS) : this.#group(),
      reach: null,
    };
    const options = {
      name: '',
      keep: below(3) === 0,
      failFast: below(3) === 0,
      idleTimeoutMs: this.#pick([300, 100_000]),
      retentionMs: this.#pick([0, 500]),
      fingerprint: group.id < 'g' ? 'workflow' : undefined,
    };
    if (options.fingerprint) this.#scribe.workflowIds.add(group.id);
    const cancel = below(2) === 0 ? groupWindDown : groupCancel;
    this.#scribe.groupIds.add(group.id);
    if (kind === 10 && this.fixture.core.group(namespace, group.id)?.finishedWall === 0)
      this.#scribe.doomedIds.add(group.id);
    const command =
      kind < 6
        ? groupCreate({ ...group, options, parentId: below(2) === 0 ? this.#group() : '' })
        : (kind < 10 ? groupClose : kind === 10 ? cancel : groupDelete)(group);
    this.fixture.do((b) => command.encode(b));
  }

  /** Reports the outcome of a job, or opens a session if no job has a lease. */
  #work(): void {
    const { fixture } = this;
    const leased = jobsOf(fixture.core).filter(({ token }) => token !== 0);
    if (leased.length === 0) {
      this.run(this.#step(this.checker.sessions().length < 3 ? 8 : 19));
      return;
    }
    const { seq, token, session } = this.#pick(leased);
    const outcome = this.#pick([
      complete(seq, token, this.#pick(['[]', '[1, "two"]'])),
      complete(seq, token),
      fail(seq, token, { retryable: false }),
      fail(seq, token),
      { kind: 'snooze', seq, token, delayMs: 30 } as const,
    ]);
    fixture.outcome(session, outcome, fixture.core.appliedIndex >> 3);
  }

  #changeJob(): void {
    const { fixture } = this;
    const below = this.#below;
    const jobs = jobsOf(fixture.core);
    const failed = jobs.filter((job) => !isLive(job) && job.state !== 'succeeded');
    const kind = below(10);
    const id = this.#pick(kind < 5 ? failed : jobs)?.id;
    if (id === undefined) return;
    fixture.do((b) => {
      if (kind < 5) b.retry(namespace, id);
      else if (kind === 5) b.cancel(namespace, id, 'because', this.#pick([0, 100]));
      else if (kind === 6) b.delete(namespace, id);
      else if (kind >= 7 && below(2) === 0) {
        const seqs = jobs.map(({ seq }) => seq);
        moveJobs({ namespace, fn: this.#pick(FUNCTIONS), to: this.#pick(FUNCTIONS), seqs }).encode(b);
      } else if (kind === 7) {
        const change = this.#pick([
          { delayMs: below(50) },
          { priority: 0 as const },
          { payload: { value: Buffer.from('new'), contentType: undefined } },
        ]);
        const none = { priority: undefined, runAtWall: undefined, delayMs: undefined, payload: undefined };
        updateJob({ namespace, id, ifRevision: 0, ...none, ...change }).encode(b);
      } else if (kind === 8) {
        const defaults = { retentionMs: below(2) * 300, failedRetentionMs: below(2) * 300 };
        queueDefaults({
          namespace,
          fn: this.#pick(FUNCTIONS),
          defaults: below(2) === 0 ? defaults : {},
          clear: ['retentionMs', 'failedRetentionMs'],
        }).encode(b);
      } else {
        const seqs = jobs.filter(() => below(3) === 0).map(({ seq }) => seq);
        const filter = {
          states: JOB_STATES,
          revisionMax: fixture.core.appliedIndex,
          errorCode: '',
          errorSignature: '',
        };
        changeJobs({
          action: this.#pick(['cancel', 'retry', 'retry', 'delete'] as const),
          seqs,
          ...filter,
          reason: '',
          graceMs: 0,
          sparesHolders: false,
        }).encode(b);
      }
    });
  }

  /** Lets time pass, which must not delete a job that a live job names, or a member of a group with `keep`. */
  #wait(): void {
    const { fixture } = this;
    const { core } = fixture;
    fixture.ticks();
    const before = jobsOf(core).map(({ id, seq, groupId = '' }) => ({
      id,
      seq,
      group: core.group(namespace, groupId),
    }));
    fixture.advance(this.#pick([100, 100, 100, 500, 1_000, 61_000]));
    const named = jobsOf(core)
      .filter(isLive)
      .flatMap(({ after = [] }) => after.map(({ id }) => id));
    for (const { id, seq, group } of before) {
      const isKept = group?.keep && group.seq < seq && core.group(namespace, group.id) !== null;
      if (isKept || named.includes(id)) expect(core.stateOf(seq), `job ${id} is kept`).not.toBeNull();
    }
  }

  /** Ends the history on both replicas, and on a cluster that was recovered from a snapshot without the pages of one kind. */
  end(): void {
    const { fixture } = this;
    this.run(this.#step(36));
    fixture.startNode('n1', ++this.nonce);
    for (const id of this.scheduleIds)
      for (const space of NAMESPACES) fixture.do((b) => b.scheduleDelete(space, id));
    while (this.cursor !== null) this.run(this.#step(54));
    const recovered = fixture.replica(this.#pick(DAMAGED));
    for (const id of this.checker.sessions())
      fixture.do((b) => b.sessionClose(id, fixture.core.session(id)?.epoch ?? 0));
    runAllJobs(fixture);
    this.finish();
    expectNothingLeft(fixture);
    this.compare();

    recovered.core.startNewCluster(recovered.core.appliedIndex + 1, Buffer.alloc(0));
    recovered.startNode('n1', ++this.nonce);
    const copy = recovered.replica();
    for (const one of [recovered, copy]) runAllJobs(one);
    expect(copy.core.stateHash()).toBe(recovered.core.stateHash());
    expectNothingLeft(recovered);
  }

  override compare(): void {
    super.compare();
    const shown = (core: Core) => {
      const { groups, keptJobs, cohorts, windows, blockedJobs } = core.counts();
      const views = GROUP_IDS.map((id) => core.group(namespace, id, true));
      return { groups, keptJobs, cohorts, windows, blockedJobs, views, due: core.nextDue() };
    };
    expect(shown(this.follower)).toEqual(shown(this.fixture.core));
  }
}
