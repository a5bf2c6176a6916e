import { ACCESS_LEVEL } from '../../state/access/types.js';
import { GearmeshError } from '../../state/errors.js';
import { replaceMember } from '../cluster/membership.js';
import type { CallOptions, LeadershipResult, LevelResult } from '../contract/interface.js';
import type { NodeOptions } from '../contract/options.js';
import type { KnownStatus } from '../contract/status.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import { auditRequest } from './audit.js';
import type { Running } from './running.js';

/** Time limit for a transfer of the leadership or a raise of the feature level, milliseconds. */
const TRANSFER_MS = 3_000;
/** Time limit for the replacement of a node, milliseconds. */
const REPLACE_MS = 3_600_000;
/** Interval at which a condition is checked, milliseconds. */
const CHECK_MS = 20;

export interface LeaderCallsParts {
  readonly options: NodeOptions;
  readonly requests: () => PeerRequests;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  readonly running: () => Running | null;
  /** Throws if the node does not serve. */
  readonly requireServing: () => Running;
  readonly clusterId: () => string;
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
    return this.#leadership(call);
  }

  async replace(
    name: string,
    call: CallOptions,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }> {
    const { options } = this.#parts;
    auditRequest(this.#parts.running(), options.log, call, {
      action: 'cluster.replace',
      target: { node: name },
    });
    await this.waitForLeader(call);
    const { booted, engine } = this.#parts.requireServing();
    if (engine.leaderName !== options.name) {
      progress(`forwarded to the leader ${engine.leaderName}`);
      const onProgress = (line: unknown): void => progress(String(line));
      return {
        revision: numberIn(await this.#ask('replace', { name }, REPLACE_MS, call, onProgress), 'revision'),
      };
    }
    await replaceMember(
      {
        ownName: options.name,
        clock: options.clock,
        transport: options.transport,
        requests: this.#parts.requests(),
        consensus: booted.consensus,
        engine,
        cluster: { id: this.#parts.clusterId(), name: options.clusterName, level: booted.core.level },
      },
      name,
      call.signal,
      (line) => {
        options.log.info('cluster.member_replacing', { peer: name }, line);
        progress(line);
      },
    );
    return { revision: booted.core.appliedIndex };
  }

  /** Raises the feature level to the highest one that every member supports, without waiting for `upgradeSettleMs`. */
  async raiseLevel(call: CallOptions): Promise<LevelResult> {
    const { options, running } = this.#parts;
    const before = running()?.booted.core.level ?? 0;
    const operation = { action: 'cluster.upgrade', target: { from_level: before } };
    auditRequest(running(), options.log, call, operation);
    const result = await this.#raiseLevel(call);
    // The raise that enables the audit log can be recorded only afterwards.
    if (before < ACCESS_LEVEL && result.level >= ACCESS_LEVEL) {
      auditRequest(running(), options.log, call, operation, result.level);
    }
    return result;
  }

  async #raiseLevel(call: CallOptions): Promise<LevelResult> {
    const { options } = this.#parts;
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
   * The connected voter with the newest log. A voter that is draining is chosen only if all others are draining too.
   * Voters with a nearly full disk or a wrong clock are skipped. Null if no voter is left.
   */
  bestSuccessor(): string | null {
    const running = this.#parts.running();
    if (running === null) return null;
    const { name, transport } = this.#parts.options;
    const { engine, booted } = running;
    const { progress } = booted.consensus.status();
    const off = engine.board.clocks.judge()?.off ?? [];
    let best: string | null = null;
    let bestDrains = true;
    let match = -1;
    for (const member of engine.members) {
      const one = progress.find((p) => p.id === member.raftId);
      if (member.name === name || one === undefined || one.learner) continue;
      if (!transport.isConnected(member.name)) continue;
      const known: KnownStatus | null = engine.board.of(member.name);
      if (known?.status.diskLow === true || off.includes(member.name)) continue;
      const drains = known?.status.draining === true;
      if (drains !== bestDrains ? drains : one.match <= match) continue;
      best = member.name;
      bestDrains = drains;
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

function numberIn(body: unknown, name: string): number {
  const value = typeof body === 'object' && body !== null ? (body as Record<string, unknown>)[name] : null;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new GearmeshError('INTERNAL', { message: `the leader's answer has no ${name}`, outcome: 'UNKNOWN' });
}

function leadershipFrom(body: unknown): LeadershipResult {
  const [term, revision] = [numberIn(body, 'term'), numberIn(body, 'revision')];
  return { leader: String((body as Record<string, unknown>).leader), term, revision };
}
