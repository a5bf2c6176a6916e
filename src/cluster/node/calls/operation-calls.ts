import { sleep } from '../../../shared/base/time/clock.js';
import { ICU_ZONE_DATA } from '../../../shared/base/time/zone-data.js';
import type { BlobClaim } from '../../state/blobs/blob-refs.js';
import type { Command } from '../../state/commands/declare.js';
import { setZone } from '../../state/commands/zone.js';
import { GearmeshError } from '../../state/errors.js';
import { missingJob } from '../../state/jobs/evictions.js';
import type { BlobRef } from '../../state/types.js';
import { proposeWithBlobs } from '../blobs/references.js';
import type { CallOptions, ChangeResult } from '../contract/interface.js';
import type { NodeOptions } from '../contract/options.js';
import type { Operation } from '../operations/operation.js';
import { joined, proposeForAnswer } from '../proposals/propose.js';
import { withActor } from './audit.js';
import { needsLevel } from './needs-level.js';
import type { Running } from './running.js';
import { OwnZones } from './schedule-zones.js';

/** Time after which a command with a passing refusal is proposed again, milliseconds. */
const PASSING_MS = 10;

interface OperationCallsParts {
  readonly options: NodeOptions;
  /** See the methods of `NodeCalls`. */
  readonly requireOpen: () => Running;
  readonly requireDiskSpace: () => Running;
}

/** Carries out the operations of `NodeApi.change`. */
export class OperationCalls {
  readonly zones: OwnZones;
  readonly #parts: OperationCallsParts;

  constructor(parts: OperationCallsParts) {
    this.#parts = parts;
    this.zones = new OwnZones(parts.options.zoneData ?? ICU_ZONE_DATA, parts.options.clock);
  }

  run<Request, Result>(
    operation: Operation<Request, Result>,
    request: Request,
    call: CallOptions,
  ): Promise<ChangeResult & Result> {
    const ref = operation.blob?.(request);
    return ref === undefined
      ? this.#propose(operation, request, call)
      : this.#withBlob(ref, call, (claim) => this.#propose(operation, request, call, claim));
  }

  async #withBlob<T>(
    ref: BlobRef,
    { signal }: CallOptions,
    propose: (claim: BlobClaim) => Promise<T>,
  ): Promise<T> {
    const { blobs } = this.#parts.requireOpen().engine;
    const once = () =>
      propose({ ...ref, configuration: 0, wall: 0, ...blobs.claims.countOf(ref) }).then(
        (result) => ({ result, error: null }),
        (error: unknown) => (error instanceof GearmeshError ? { error } : Promise.reject(error)),
      );
    const [answer] = await proposeWithBlobs<{ result?: T; error: GearmeshError | null }>(blobs, {
      refs: [ref],
      field: 'result_blob',
      propose: (positions) => Promise.all(positions.map(once)),
      refused: (_, error) => ({ error }),
      signal,
    });
    if (answer!.error !== null) throw answer!.error;
    return answer!.result!;
  }

  /** Proposes the command without a wait if the state has its level and its time zones, so that calls keep their order. */
  async #propose<Request, Result>(
    operation: Operation<Request, Result>,
    request: Request,
    call: CallOptions,
    claim?: BlobClaim,
  ): Promise<ChangeResult & Result> {
    const { action, repeatable, plan: planOf } = operation;
    const { options, requireOpen, requireDiskSpace } = this.#parts;
    const plan = planOf(request, { core: requireOpen().booted.core, random: options.random, claim });
    const { command, target = {}, timings = [] } = plan;
    // Called again after each wait, because the node may have stopped or restarted its engine.
    const running = plan.needsDiskSpace === true ? requireDiskSpace : requireOpen;
    const subject = operation.subject(request);
    const refusal =
      (plan.needsDiskSpace || plan.needsMemory) &&
      'namespace' in subject &&
      running().engine.memory.refusal(subject.namespace);
    if (refusal) throw refusal;
    const { level } = plan.command;
    if (running().booted.core.level < level) {
      // Another node may just have raised the level.
      await running().engine.reads.linearizable(call.signal);
      needsLevel(running(), level, 'this call');
    }
    const { scheduleSummary, wall } = running().booted.core;
    const zones: Command[] = [];
    for (const name of new Set(timings.map(({ timeZone }) => timeZone.toLowerCase()))) {
      if (scheduleSummary.zone(name) !== null) continue;
      const position = timings.findIndex(({ timeZone }) => timeZone.toLowerCase() === name);
      try {
        zones.push(setZone(await this.zones.read(timings[position]!.timeZone, wall)));
      } catch (error) {
        throw error instanceof GearmeshError ? (plan.explainZone?.(error, position) ?? error) : error;
      }
    }
    const { booted, engine } = running();
    const { core } = booted;
    const audited = action === null ? command : withActor(call, { action, target }, command);
    let isPassing = false;
    return proposeForAnswer(engine.proposals, joined(...zones, audited), {
      signal: call.signal,
      repeatable,
      explain: (general, answer) => {
        isPassing = plan.isPassing?.(answer) === true;
        if (subject.kind === 'job' && answer.refusal === 'NOT_FOUND')
          return new GearmeshError('NOT_FOUND', { message: missingJob(subject.id, core) });
        return plan.explain?.(general, answer) ?? general;
      },
      result: (answer) => ({
        revision: core.appliedIndex,
        value: answer.value,
        ...(plan.result?.(answer, core) as Result),
      }),
    }).catch(async (error: unknown) => {
      if (!isPassing) throw error;
      await sleep(options.clock, PASSING_MS);
      return this.#propose(operation, request, call, claim);
    });
  }
}
