import { type Decision, decide, ModelGroup } from './group-model.js';
import type { JournalEntry, JournalViolation } from './journal.js';
import type { Ending, JobAccepted, RelationEvent } from './relation-events.js';

/** Longest time for which an ended window is still stored. */
const WINDOW_SWEEP_US = 1_000_000;

interface Job extends JobAccepted {
  ending: Ending;
  /** True if all conditions have been met at some time since the job last became live. */
  mayRun: boolean;
  hasLease: boolean;
  wasLeased?: boolean;
  ignoresUniqueKey: boolean;
}

/** A retry can renew a window that has ended but is still stored, so its end is known only within bounds. */
interface Window {
  readonly job: Job;
  earliestUs: number;
  latestUs: number;
}

/** `lastEdits`: for each unique key, the payload of its last submission, if all had `replace` and the scope WAITING. */
export function checkRelations(
  entries: readonly JournalEntry<RelationEvent>[],
  lastEdits: ReadonlyMap<string, string>,
): JournalViolation[] {
  const model = new RelationModel();
  for (const entry of entries) model.apply(entry);
  model.checkLastEdits(lastEdits);
  return model.violations;
}

/** Follows groups, conditions and unique keys through a journal. Reports only the first violation of each rule. */
export class RelationModel {
  readonly violations: JournalViolation[] = [];
  readonly #jobs = new Map<string, Job>();
  readonly #live = new Set<Job>();
  /** Skipped jobs with a record. */
  readonly #skipped = new Set<Job>();
  readonly #groups = new Map<number, ModelGroup>();
  readonly #windows = new Map<string, Window>();
  /** By unique key: the payload of the last lease. */
  readonly #processed = new Map<string, string>();
  #totals = { blockedJobs: 0, windows: 0 };
  #index = 0;
  #isChecked = true;

  apply({ index, elapsedUs, hasWorkLeft, events }: JournalEntry<RelationEvent>): void {
    this.#index = index;
    for (const event of events) {
      this.#event(event, elapsedUs);
      for (const job of this.#live) job.mayRun ||= this.#decisions(job).includes('met');
    }
    if (events.length > 0) {
      this.#isChecked = false;
      this.#checkGroups();
    }
    if (hasWorkLeft) return;
    if (!this.#isChecked) this.#checkSettled();
    this.#isChecked = true;
    for (const [key, { latestUs }] of this.#windows)
      if (latestUs + WINDOW_SWEEP_US <= elapsedUs) this.#windows.delete(key);
    if (this.#totals.windows > this.#windows.size) this.#report('window', 'a window outlasts its time');
  }

  checkLastEdits(lastEdits: ReadonlyMap<string, string>): void {
    for (const [key, payload] of lastEdits) {
      const processed = this.#processed.get(key) ?? 'nothing';
      if (processed !== payload)
        this.#report('last-edit', `the last edit of ${key} is ${payload}, but its last run had ${processed}`);
    }
  }

  #report(rule: JournalViolation['rule'], text: string): void {
    if (!this.violations.some((one) => one.rule === rule))
      this.violations.push({ rule, text: `${text}, at index ${this.#index}` });
  }

  #event(event: RelationEvent, nowUs: number): void {
    if (event.type === 'accepted') this.#accept(event, nowUs);
    else if (event.type === 'totals') this.#totals = event;
    else if (event.type === 'created')
      this.#groups.set(event.group, new ModelGroup(event, this.#groups.get(event.parent)));
    else if ('job' in event) {
      const job = this.#jobs.get(event.job)!;
      if ('uniqueKey' in event) Object.assign(job, { uniqueKey: event.uniqueKey ?? job.uniqueKey });
      if (event.type === 'leased') this.#lease(job, event.payload);
      else if (event.type === 'retried') this.#retry(job, event.mayStopKey);
      else if (event.type === 'ended') this.#end(job, event.ending, event.isSuperseded, nowUs);
      else if (event.type === 'joined') this.#join(job, this.#groups.get(event.group)!);
      else if (event.type === 'released') job.hasLease = false;
      else this.#skipped.delete(job);
    } else {
      const group = this.#groups.get(event.group)!;
      if (event.type === 'shown') group.shown = event;
      else if (event.type === 'closed') group.isOpen = false;
      else if (event.type === 'abandoned') group.isAbandoned = true;
      else if (event.type === 'doomed') group.isDoomed = true;
      else group.isDeleted = true;
    }
  }

  #accept(event: JobAccepted, nowUs: number): void {
    const job: Job = { ...event, ending: 'live', mayRun: false, hasLease: false, ignoresUniqueKey: false };
    if (this.#jobs.has(job.job)) this.#report('once', `${job.job} was accepted twice`);
    this.#jobs.set(job.job, job);
    this.#live.add(job);
    this.#groups.get(job.group)?.count(null, 'live');
    if (job.windowMs === 0) return;
    const before = this.#windows.get(job.uniqueKey);
    if (before !== undefined && nowUs < before.earliestUs)
      this.#report('window', `${job.job} was created within the window of ${before.job.job}`);
    const endUs = job.fromEnd ? Number.POSITIVE_INFINITY : nowUs + job.windowMs * 1000;
    this.#windows.set(job.uniqueKey, { job, earliestUs: endUs, latestUs: endUs });
  }

  #join(job: Job, group: ModelGroup): void {
    // An ended job may have been deleted, so that its group is unknown.
    if (job.ending !== 'live' && job.ending !== 'succeeded') group.guests.push(null);
    else if (!this.#groups.get(job.group)?.path.includes(group))
      group.guests.push(job.after.length > 0 ? null : job);
  }

  #rivals(job: Job): Job[] {
    return [...this.#live].filter((other) => other !== job && other.uniqueKey === (job.uniqueKey || null));
  }

  #lease(job: Job, payload: string): void {
    if (!job.mayRun) this.#report('condition', `${job.job} was leased before its conditions were met`);
    if (job.isTemplate) this.#report('condition', `the template ${job.job} was leased`);
    const running = this.#rivals(job).find((other) => other.hasLease && !other.ignoresUniqueKey);
    if (running !== undefined && !job.ignoresUniqueKey)
      this.#report('beside', `${job.job} was leased beside ${running.job}, which has its unique key`);
    job.hasLease = true;
    job.wasLeased = true;
    this.#processed.set(job.uniqueKey, payload);
  }

  #retry(job: Job, mayStopKey: boolean): void {
    const hadFailed = job.ending === 'failed';
    if (job.ending === 'succeeded') this.#report('once', `${job.job} waits again after its success`);
    this.#groups.get(job.group)?.count(job.ending, 'live');
    Object.assign(job, { ending: 'live', mayRun: false, ignoresUniqueKey: mayStopKey });
    this.#live.add(job);
    this.#skipped.delete(job);
    // The repair takes back the release of each reaction that has not started.
    const repaired = [job.job, ...(this.#groups.get(job.group)?.path ?? []).map(({ seq }) => seq)];
    for (const other of this.#live) {
      if (!other.wasLeased && other.after.some(({ of }) => repaired.includes(of))) other.mayRun = false;
      if (
        other.hasLease &&
        hadFailed &&
        other.after.some(({ of, isUndo }) => isUndo && repaired.includes(of))
      )
        this.#report('condition', `${job.job} was retried beside its undo ${other.job}`);
    }
  }

  #end(job: Job, ending: Ending, isSuperseded: boolean, nowUs: number): void {
    const group = this.#groups.get(job.group);
    if (ending === 'skipped' || ending === 'notNeeded') {
      if (!this.#decisions(job).includes(ending) && !(ending === 'skipped' && group?.mayBeStopped))
        this.#report('condition', `${job.job} ended as ${ending} without a reason`);
      this.#skipped.add(job);
    }
    if (isSuperseded && this.#rivals(job).length === 0)
      this.#report('last-edit', `${job.job} was superseded, but no job has taken its place`);
    Object.assign(job, { ending, hasLease: false });
    this.#live.delete(job);
    if (
      isSuperseded &&
      group?.isDeleted === false &&
      !this.#rivals(job).some((other) => this.#groups.get(other.group)?.path.includes(group))
    )
      this.#report('group', `${job.job} was superseded by a job for which its group does not wait`);
    group?.count('live', isSuperseded || (job.isTemplate && ending === 'succeeded') ? null : ending);
    const window = this.#windows.get(job.uniqueKey);
    if (window?.job !== job || !job.fromEnd) return;
    window.latestUs = nowUs + job.windowMs * 1000;
    if (window.earliestUs > nowUs) window.earliestUs = window.latestUs;
  }

  /** The possible decisions of all conditions together. */
  #decisions({ after }: Pick<Job, 'after'>): Decision[] {
    const each = after.map(({ of, on }) =>
      typeof of === 'number'
        ? this.#groups.get(of)!.possibleDecisions(on)
        : [decide(this.#jobs.get(of)!.ending, on)],
    );
    const order: Decision[] = ['skipped', 'notNeeded', 'open', 'met'];
    // A decision needs a condition that has it, and no condition that must have an earlier one.
    return order.filter(
      (decision, at) =>
        (decision === 'met' || each.some((ones) => ones.includes(decision))) &&
        each.every((ones) => ones.some((one) => order.indexOf(one) >= at)),
    );
  }

  #checkGroups(): void {
    for (const group of this.#groups.values()) {
      if (group.isDeleted) continue;
      const { seq, shown, counts, possibleStates } = group;
      const isExact = Object.entries(counts).every(([name, count]) => {
        const extra = shown!.counts[name as Ending] - count;
        return extra >= 0 && extra <= (name === 'succeeded' ? 0 : group.guestsThatMayBe(name as Ending));
      });
      if (isExact && possibleStates.includes(shown!.state)) continue;
      const expected = `${possibleStates.join(' or ')} with ${JSON.stringify(counts)}`;
      this.#report(
        'group',
        `group ${seq} is ${shown!.state} with ${JSON.stringify(shown!.counts)}, not ${expected}`,
      );
    }
  }

  /** With no work left, only jobs with open conditions are blocked, and each skipped job still has a reason. */
  #checkSettled(): void {
    // A step of a workflow waits for all its predecessors, even if it will be skipped.
    const isOpen = (job: Job): boolean =>
      job.group !== 0
        ? job.after.some((one) => this.#decisions({ after: [one] }).includes('open'))
        : this.#decisions(job).includes('open');
    const open = [...this.#live].filter((job) => !job.hasLease && isOpen(job));
    if (this.#totals.blockedJobs > open.length)
      this.#report(
        'progress',
        `${this.#totals.blockedJobs} jobs are blocked, ${open.length} have open conditions`,
      );
    for (const job of this.#skipped) {
      const group = this.#groups.get(job.group);
      if (group?.isDeleted || group?.mayBeStopped) continue;
      if (this.#decisions(job).every((one) => one === 'open' || one === 'met'))
        this.#report('progress', `${job.job} was not revived by the retry of its predecessor`);
    }
  }
}
