import { checkFlow } from '../../checker/journal/flow.js';
import { checkQuotas } from '../../checker/journal/quotas.js';
import { checkRelations } from '../../checker/journal/relations.js';
import { checkJobRequests } from '../../checker/journal/schedule-requests.js';
import { checkSchedules, LATE_MS_MAX } from '../../checker/journal/schedules.js';
import { checkSets } from '../../checker/journal/sets.js';
import { checkSettings } from '../../checker/journal/settings.js';
import { checkShared } from '../../checker/journal/shared-limit.js';
import type { SimCluster } from '../cluster.js';
import type { Coverage } from '../coverage.js';
import type { Load } from '../plan.js';
import type { SimViolation } from '../report.js';
import type { Workload } from '../workload/index.js';
import { RELATED } from '../workload/relation-worker.js';
import { EndScribe } from './end-scribe.js';
import { FlowScribe } from './flow-scribe.js';
import { keepJournal } from './journal.js';
import { QuotaScribe } from './quota-scribe.js';
import { RelationScribe } from './relation-scribe.js';
import { ScheduleScribe } from './schedule-scribe.js';
import { SetScribe } from './set-scribe.js';
import { SharedScribe } from './shared-scribe.js';

/** Records and checks the journal of a run with loads. Create it before the nodes start. */
export class RunJournal {
  readonly scheduleScribe: ScheduleScribe | undefined;
  readonly setScribe: SetScribe | undefined;
  readonly relationScribe: RelationScribe | undefined;
  readonly endScribe: EndScribe | undefined;
  /** Call it after each event. */
  readonly watchNodes: () => void;
  readonly #flow = new FlowScribe();
  readonly #shared: SharedScribe | undefined;
  readonly #quotas: QuotaScribe | undefined;
  readonly #gaps: string[] = [];

  constructor(cluster: SimCluster, loads: readonly Load[]) {
    this.scheduleScribe = loads.includes('cron') ? new ScheduleScribe() : undefined;
    this.setScribe = loads.includes('sets') ? new SetScribe() : undefined;
    this.relationScribe = loads.includes('relations') ? new RelationScribe(RELATED.namespace) : undefined;
    if (this.relationScribe)
      this.relationScribe.blockedElsewhere = () => this.scheduleScribe?.waitingJobs ?? 0;
    this.#shared = loads.includes('shared') ? new SharedScribe() : undefined;
    this.endScribe = loads.includes('repair') ? new EndScribe() : undefined;
    this.#quotas = loads.includes('quotas') ? new QuotaScribe() : undefined;
    const scribes = [
      this.endScribe,
      this.#flow,
      this.#shared,
      this.#quotas,
      this.scheduleScribe,
      this.setScribe,
      this.relationScribe,
    ].filter((one) => one !== undefined);
    this.watchNodes = keepJournal(cluster, scribes, (text) => this.#gaps.push(text));
  }

  check({ settingsRequests, jobRequests, lastEdits, feeds }: Workload): SimViolation[] {
    const schedules = this.scheduleScribe?.entries ?? [];
    return [
      ...this.#gaps.map((text) => ({ rule: 'complete', text })),
      ...checkFlow(this.#flow.entries),
      ...checkShared(this.#shared?.entries ?? []),
      ...checkQuotas(this.#quotas?.entries ?? []),
      ...checkSettings(this.#flow.entries, settingsRequests),
      ...checkSchedules(schedules),
      ...checkJobRequests(schedules, jobRequests),
      ...checkSets(this.setScribe?.entries ?? [], this.setScribe?.versions ?? []),
      ...checkRelations(this.relationScribe?.entries ?? [], lastEdits),
      ...(feeds?.check() ?? []),
    ].map(({ rule, text }) => ({ foundIn: 'journal', rule, text }));
  }

  countStates(coverage: Coverage): void {
    for (const { type } of this.#quotas?.entries.flatMap(({ events }) => events) ?? [])
      if (type === 'rejected') coverage.reached('quotaRejections');
    for (const _ of this.setScribe?.creators ?? []) coverage.reached('jobsOfSets');
    for (const event of this.relationScribe?.entries.flatMap(({ events }) => events) ?? []) {
      if (event.type === 'created') coverage.reached('groups');
      if (event.type === 'accepted' && event.windowMs > 0) coverage.reached('jobsWithWindows');
      if (event.type === 'accepted' && event.after.length > 0) coverage.reached('jobsWithConditions');
      if (event.type === 'ended' && event.ending === 'skipped') coverage.reached('jobsSkipped');
      if (event.type === 'ended' && event.isSuperseded) coverage.reached('jobsSuperseded');
      if (event.type === 'retried') coverage.reached('jobsRetriedOrRevived');
    }
    // The first entry has the initial settings.
    for (const { events, wall } of [
      ...this.#flow.entries.slice(1),
      ...(this.scheduleScribe?.entries ?? []),
    ]) {
      for (const event of events) {
        if (event.type === 'leased' && event.key !== '') coverage.reached('keyedLeases');
        if (event.type === 'queue' || event.type === 'key') coverage.reached('limitChanges');
        if (event.type === 'pause') coverage.reached('keyPauses');
        if (event.type === 'zone') coverage.reached('zoneVersions');
        if (event.type !== 'fired') continue;
        coverage.reached(event.isRegular ? 'cronJobs' : 'triggeredAndBackfilledJobs');
        if (event.isRegular && wall - event.nominalWall > LATE_MS_MAX) coverage.reached('cronCatchUps');
      }
    }
  }
}
