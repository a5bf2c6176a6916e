import { GearmeshError } from '../../state/errors.js';
import type { MemberChange } from '../contract/cluster.js';
import type { CallOptions, LeadershipResult, LevelResult } from '../contract/interface.js';
import type { NodeOptions } from '../contract/options.js';
import type { KnownStatus } from '../known/status.js';
import { changeMembers, notMember } from '../members/member-change.js';
import { inDoubt } from '../operations/in-doubt.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import { auditRequest } from './audit.js';
import type { Running } from './running.js';

/** Time limit for a transfer of the leadership or a raise of the feature level, milliseconds. */
const TRANSFER_MS = 3_000;
/** Time limit for a forwarded change of the members, milliseconds. */
const CHANGE_MS = 3_600_000;
/** Delay before a change of the members is sent to the next leader, milliseconds. */
const REPEAT_MS = 100;
/** Interval at which a condition is checked, milliseconds. */
const CHECK_MS = 20;

export interface LeaderCallsParts {
  readonly options: NodeOptions;
  readonly requests: () => PeerRequests;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  readonly running: () => Running | null;
  /** Throws if the node does not serve. */
  readonly requireServing: () => Running;
  /** True once this node knows that it is no member any more. */
  readonly isRemoved: () => boolean;
}

/**
 * Calls that only the leader can carry out. Any other node forwards them and returns the leader's answer. If the caller gives up,
 * the forwarded request is cancelled.
 */
export class LeaderCalls {
  readonly #parts: LeaderCallsParts;

  constructor(parts: LeaderCallsParts) {
    this.#parts = parts;
  }

  async transfer(to: string, call: CallOptions): Promise<LeadershipResult> {
    const { options } = this.#parts;
    auditRequest(this.#parts.running(), options.log, call, { action: 'cluster.transfer', target: { to } });
    await this.waitForLeader(call);
    const { engine } = this.#parts.requireServing();
    if (engine.leaderName !== options.name) {
      const answer = await this.#ask('transfer', { to }, TRANSFER_MS * 2, call, () => {});
      return leadershipFrom(answer);
    }
    const target = to === '' ? this.bestSuccessor() : to;
    const sickness = engine.board.current(target ?? '')?.status.sickness;
    if (sickness)
      throw new GearmeshError('WRONG_STATE', { message: `${target} cannot become leader now: ${sickness}` });
    if (target !== options.name) {
      if (target === null || !engine.transferTo(target)) {
        throw new GearmeshError('NOT_FOUND', {
          message:
            to === '' ? 'no other member can become leader' : `${to} is not a member that can become leader`,
        });
      }
      const moved = (): boolean => engine.leaderName !== '' && engine.leaderName !== options.name;
      if (!(await this.#until(moved, TRANSFER_MS, call))) {
        throw new GearmeshError('OUTCOME_UNKNOWN', {
          message: `${target} did not become leader in time: check in gearmesh cluster status whether it is up to date`,
          outcome: 'UNKNOWN',
        });
      }
    }
    return this.#leadership(call).catch((error: unknown) => Promise.reject(inDoubt(error)));
  }

  async changeMembers(
    change: MemberChange,
    call: CallOptions,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }> {
    const { options, running, requireServing, isRemoved } = this.#parts;
    const { kind, names } = change;
    auditRequest(running(), options.log, call, {
      action: `cluster.${kind}`,
      target: { node: names.join(',') },
    });
    await this.waitForLeader(call);
    if (kind === 'replace') return this.#changeAtLeader(change, call, progress);
    const { engine } = requireServing();
    await engine.reads.linearizable(call.signal);
    const isMember = (name: string): boolean => engine.members.some((member) => member.name === name);
    const stranger = names.find((name) => !isMember(name));
    if (kind !== 'add' && stranger !== undefined) throw notMember(stranger, engine.members);
    let revision = 0;
    for (let isRepeated = false; revision === 0 && !isRemoved(); isRepeated = true) {
      try {
        ({ revision } = await this.#changeAtLeader(change, call, progress));
      } catch (error) {
        // The next leader continues the change.
        const code = error instanceof GearmeshError && error.code;
        if (isRemoved()) break;
        if (code !== 'NO_LEADER' && code !== 'OUTCOME_UNKNOWN') throw isRepeated ? inDoubt(error) : error;
        if (call.signal?.aborted || running()?.engine !== engine) throw mayContinue();
        await this.#until(isRemoved, REPEAT_MS, call);
      }
    }
    if (kind !== 'remove') return { revision };
    progress(`handing over the work of ${names.join(', ')}`);
    const hasEnded = (): boolean =>
      !names.some((name) => engine.members.some((one) => one.name === name && one.leaving));
    const isDone = (): boolean => isRemoved() || (engine.cluster.configuration >= revision && hasEnded());
    await this.#until(() => isDone() || running()?.engine !== engine, Number.POSITIVE_INFINITY, call);
    if (isDone()) return { revision: engine.cluster.configuration };
    throw mayContinue();
  }

  /** Carries out a change of the members if this node is the leader. The revision is that of the newest change. */
  async leadChange(
    change: MemberChange,
    signal: AbortSignal | undefined,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }> {
    const { engine } = this.#parts.requireServing();
    await changeMembers(engine.duties.roster, change, signal, (line) => {
      if (change.kind === 'replace')
        this.#parts.options.log.info('cluster.member_replacing', { peer: change.names[0] }, line);
      progress(line);
    });
    return { revision: engine.cluster.configuration };
  }

  async #changeAtLeader(
    change: MemberChange,
    call: CallOptions,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }> {
    const { leaderName } = this.#parts.requireServing().engine;
    if (leaderName === this.#parts.options.name) return this.leadChange(change, call.signal, progress);
    const { kind, names } = change;
    if (kind === 'replace') progress(`forwarded to the leader ${leaderName}`);
    const body = kind === 'replace' ? { name: names[0] } : names;
    const answer = await this.#ask(kind, body, CHANGE_MS, call, (line) => progress(String(line)));
    return { revision: numberIn(answer, 'revision') };
  }

  /** Raises the feature level to the highest one that every member supports, without waiting for `upgradeSettleMs`. */
  async raiseLevel(call: CallOptions): Promise<LevelResult> {
    const { options, running } = this.#parts;
    const target = { from_level: running()?.booted.core.level ?? 0 };
    auditRequest(running(), options.log, call, { action: 'cluster.upgrade', target });
    await this.waitForLeader(call);
    const { booted, engine } = this.#parts.requireServing();
    const { core } = booted;
    const { level, next, waitsFor } = engine.duties.levels.view();
    if (waitsFor.length > 0) {
      throw new GearmeshError('WRONG_STATE', {
        message: `the cluster stays at feature level ${level}: level ${next} is waiting for ${waitsFor.join(', ')}`,
      });
    }
    if (engine.leaderName !== options.name) {
      const answer = await this.#ask('raise', null, TRANSFER_MS * 2, call, () => {});
      return { level: numberIn(answer, 'level'), revision: numberIn(answer, 'revision') };
    }
    engine.duties.levels.raise();
    if (!(await this.#until(() => core.level >= next, TRANSFER_MS, call))) {
      throw new GearmeshError('OUTCOME_UNKNOWN', {
        message: `feature level ${next} was proposed, but is not in use yet: check gearmesh cluster status`,
        outcome: 'UNKNOWN',
      });
    }
    return { level: core.level, revision: core.appliedIndex };
  }

  /**
   * The connected voter with the newest log. A voter that drains, recovers or answers late is chosen only if all others do.
   * Voters that are sick, or have a nearly full disk or a wrong clock, are skipped. Null if no voter is left.
   */
  bestSuccessor(): string | null {
    const running = this.#parts.running();
    if (running === null) return null;
    const { name, transport } = this.#parts.options;
    const { engine, booted } = running;
    const { progress } = booted.consensus.status();
    const off = engine.board.clocks.judge()?.off ?? [];
    let best: string | null = null;
    let isBestUnfit = true;
    let match = -1;
    for (const member of engine.members) {
      const one = progress.find((p) => p.id === member.raftId);
      if (member.name === name || one === undefined || one.learner || member.leaving) continue;
      if (!transport.isConnected(member.name)) continue;
      const known: KnownStatus | null = engine.board.of(member.name);
      if (known?.status.diskLow || known?.status.rejectsCalls || off.includes(member.name)) continue;
      const isUnfit =
        Boolean(known?.status.draining || known?.status.sickKind) ||
        !engine.sickness.vitals.link(member.name).isCalm;
      if (isUnfit !== isBestUnfit ? isUnfit : one.match <= match) continue;
      best = member.name;
      isBestUnfit = isUnfit;
      match = one.match;
    }
    return best;
  }

  /**
   * Returns the current leader. The returned `revision` is at or after the first log entry of the leader's term, so that a read
   * at this revision sees the new leader.
   */
  async #leadership(call: CallOptions): Promise<LeadershipResult> {
    const { booted, engine } = this.#parts.requireServing();
    try {
      await engine.reads.linearizable(call.signal);
    } catch {
      // The deadline passed before the read was confirmed. The transfer itself has succeeded.
    }
    return {
      leader: engine.leaderName,
      term: engine.cluster.term,
      revision: booted.core.appliedIndex,
    };
  }

  #ask(
    topic: string,
    body: unknown,
    timeoutMs: number,
    call: CallOptions,
    onProgress: (line: unknown) => void,
  ): Promise<unknown> {
    const leader = this.#parts.requireServing().engine.leaderName;
    return this.#parts
      .requests()
      .request(leader, topic, body, timeoutMs, { signal: call.signal, onMessage: onProgress });
  }

  /** Waits until this node knows a leader. Rejects with NO_LEADER when the call's signal aborts. */
  async waitForLeader(call: CallOptions): Promise<void> {
    const known = (): boolean => this.#parts.requireServing().engine.leaderName !== '';
    if (await this.#until(known, Number.POSITIVE_INFINITY, call)) return;
    throw new GearmeshError('NO_LEADER', { message: 'the deadline passed before a leader was elected' });
  }

  async #until(condition: () => boolean, timeoutMs: number, call: CallOptions): Promise<boolean> {
    const { clock } = this.#parts.options;
    const until = clock.monotonicMs() + timeoutMs;
    while (!condition()) {
      if (clock.monotonicMs() > until || call.signal?.aborted === true) return false;
      // An aborted call must end at once, so that its answer arrives before the deadline.
      await new Promise<void>((resolve) => {
        const done = (): void => {
          timer.cancel();
          call.signal?.removeEventListener('abort', done);
          resolve();
        };
        const timer = clock.setTimer(CHECK_MS, done);
        call.signal?.addEventListener('abort', done);
      });
    }
    return true;
  }
}

function mayContinue(): GearmeshError {
  const message = 'the change of the members may continue: check gearmesh cluster status';
  return new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' });
}

function numberIn(body: unknown, name: string): number {
  const value = typeof body === 'object' && body !== null ? (body as Record<string, unknown>)[name] : null;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new GearmeshError('INTERNAL', { message: `the leader's answer has no ${name}`, outcome: 'UNKNOWN' });
}

function leadershipFrom(body: unknown): LeadershipResult {
  const [term, revision] = [numberIn(body, 'term'), numberIn(body, 'revision')];
  return { leader: String((body as Record<string, unknown>).leader), term, revision };
}
