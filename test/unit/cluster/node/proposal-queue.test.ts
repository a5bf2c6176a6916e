import { beforeEach, describe, expect, it } from 'vitest';
import { type Proposal, ProposalQueue } from '../../../../src/cluster/node/proposals/proposal-queue.js';
import { LocalEffects } from '../../../../src/cluster/node/serving/local-effects.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import { createBatchBuilder } from '../../../../src/cluster/state/encoding/batch-builder.js';
import type { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import type { World } from '../../../simulator/world.js';
import { Machine, newWorld, pass } from './parts.js';

describe('the proposal queue', () => {
  let world: World;
  let machine: Machine;
  let proposals: ProposalQueue;
  let sent: { incarnation: number; number: number; bytes: Uint8Array }[];
  let accepts: boolean;
  let hasLeader: boolean;
  let results: string[];
  let logged: string[];

  beforeEach(() => {
    world = newWorld();
    machine = new Machine();
    sent = [];
    accepts = true;
    hasLeader = true;
    results = [];
    logged = [];
    proposals = new ProposalQueue({
      core: machine.core,
      builder: createBatchBuilder(),
      clock: world.clock(0),
      log: { ...SILENT_LOG, error: (event) => logged.push(event) },
      observer: { proposed: () => {} } as never,
      pendingBytesMax: 1_000,
      deliver: (incarnation, number, bytes) => {
        if (accepts) sent.push({ incarnation, number, bytes });
        return accepts;
      },
      leaderInReach: () => hasLeader,
      scheduleTurn: () => {},
    });
    machine.effects = {
      ...NO_EFFECTS,
      batchStart: (incarnation, number) => proposals.batchStart(incarnation, number),
      batchEnd: () => proposals.batchEnd(machine.index),
      batchSkipped: (incarnation, _seq, expected) => proposals.batchSkipped(incarnation, expected),
      command: (position, result) => proposals.command(position, result),
    };
  });

  function call(name: string, options: Partial<Proposal> = {}): () => boolean {
    return proposals.propose({
      bytes: 100,
      repeatable: false,
      encode: (builder) => pause({ namespace: 'default', fn: name, paused: true }).encode(builder),
      done: () => results.push(`${name} done`),
      failed: (error: GearmeshError) => results.push(`${name} ${error.code} ${error.outcome}`),
      ...options,
    });
  }

  /** Applies these batches; by default all sent ones, including repetitions. */
  function apply(batches = sent.splice(0)): void {
    for (const { bytes } of batches) machine.entry([bytes]);
  }

  it('waits for an incarnation, and answers calls when their batch is applied, not when it is sent', () => {
    call('a');
    proposals.flush();
    expect(sent).toEqual([]);
    proposals.begin(machine.nodeUp('n1'));
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([1]);
    expect(results).toEqual([]);
    apply();
    expect(results).toEqual(['a done']);
    expect(proposals.hasWaitingCallers).toBe(false);
    expect(proposals.pendingBytes).toBe(0);
  });

  it('answers a call once, however often its batch is sent', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('a');
    proposals.flush();
    call('b');
    proposals.flush();
    proposals.resendFrom(0);
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([1, 2, 1, 2]);
    apply();
    expect(results).toEqual(['a done', 'b done']);
  });

  it('resends a batch that the state machine reports as missing, and all later ones', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('a');
    proposals.flush();
    call('b');
    proposals.flush();
    apply([sent[1]!]);
    expect(results).toEqual([]);
    sent = [];
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([1, 2]);
    apply();
    expect(results).toEqual(['a done', 'b done']);
  });

  it('keeps the order after a batch was not accepted', () => {
    proposals.begin(machine.nodeUp('n1'));
    accepts = false;
    call('a');
    proposals.flush();
    call('b');
    proposals.flush();
    accepts = true;
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([1, 2]);
  });

  it('sends a batch again if it is not applied within a second', async () => {
    proposals.begin(machine.nodeUp('n1'));
    call('a');
    proposals.flush();
    await pass(world, 900);
    proposals.check();
    proposals.flush();
    expect(sent).toHaveLength(1);
    await pass(world, 200);
    proposals.check();
    proposals.flush();
    expect(sent).toHaveLength(2);
  });

  it('rule: skipped log - after NodeDown, pending calls are applied once under the next incarnation', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('a');
    proposals.flush();
    const late = sent.splice(0);
    const next = machine.nodeUp('n1', 2);
    proposals.retire('none');
    proposals.begin(next);
    proposals.flush();
    expect(sent.map(({ incarnation, number }) => [incarnation, number])).toEqual([[next, 1]]);
    apply(late);
    expect(results).toEqual([]);
    apply();
    expect(results).toEqual(['a done']);
  });

  it('rule: skipped log - pending calls fail with OUTCOME_UNKNOWN, unless they are repeatable', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('once');
    call('again', { repeatable: true });
    proposals.flush();
    proposals.retire('unknown');
    expect(results).toEqual(['once OUTCOME_UNKNOWN UNKNOWN']);
    sent = [];
    proposals.begin(machine.nodeUp('n1', 2));
    proposals.flush();
    apply();
    expect(results).toEqual(['once OUTCOME_UNKNOWN UNKNOWN', 'again done']);
  });

  it('never reports a call as not applied if it may have been', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('sent', { repeatable: true });
    const withdraw = call('given up', { repeatable: true });
    proposals.flush();
    proposals.retire('unknown');
    const withdrawNew = call('new');
    expect(withdraw()).toBe(false);
    expect(withdrawNew()).toBe(true);
    call('other');
    proposals.close();
    expect(results).toEqual(['sent OUTCOME_UNKNOWN UNKNOWN', 'other SHUTTING_DOWN NOT_APPLIED']);
  });

  it.each(['none', 'unknown'] as const)(
    'does not propose a call again whose caller gave up (applied: %s)',
    (applied) => {
      proposals.begin(machine.nodeUp('n1'));
      const withdrawEarly = call('early', { repeatable: true });
      const withdrawLate = call('late', { repeatable: true });
      call('patient', { repeatable: true });
      proposals.flush();
      expect(withdrawEarly()).toBe(false);
      proposals.retire(applied);
      expect(withdrawLate()).toBe(applied === 'none');
      sent = [];
      proposals.begin(machine.nodeUp('n1', 2));
      proposals.flush();
      apply();
      expect([results, proposals.pendingBytes]).toEqual([['patient done'], 0]);
    },
  );

  it('encodes no batch without a leader, so that waiting calls can be withdrawn', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('early');
    proposals.flush();
    hasLeader = false;
    const withdraw = call('hasty');
    call('patient');
    proposals.flush();
    expect(withdraw()).toBe(true);
    apply();
    expect(results).toEqual(['early done']);
    expect(sent).toEqual([]);
    hasLeader = true;
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([2]);
    apply();
    expect(results).toEqual(['early done', 'patient done']);
    expect(proposals.pendingBytes).toBe(0);
  });

  it('withdraws a call from a batch that was never sent', () => {
    proposals.begin(machine.nodeUp('n1'));
    accepts = false;
    const withdraw = call('hasty');
    call('patient');
    proposals.flush();
    call('later');
    proposals.flush();
    expect(withdraw()).toBe(true);
    accepts = true;
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([1]);
    apply();
    expect(results).toEqual(['patient done', 'later done']);
    expect(proposals.pendingBytes).toBe(0);
  });

  it('when the node stops, reports NOT_APPLIED for calls whose batch was never sent', () => {
    proposals.begin(machine.nodeUp('n1'));
    accepts = false;
    call('a');
    proposals.flush();
    proposals.close();
    expect(results).toEqual(['a SHUTTING_DOWN NOT_APPLIED']);
  });

  it('rejects calls above the limit, except small commands that no caller would retry', () => {
    for (let i = 0; i < 10; i++) call(`a${i}`);
    call('more');
    expect(results).toEqual(['more LIMIT_REACHED NOT_APPLIED']);
    call('detach', { isAlwaysAccepted: true });
    proposals.begin(machine.nodeUp('n1'));
    proposals.flush();
    apply();
    expect(results).toContain('detach done');
  });

  it('reports waiting callers only while a caller waits for an answer', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('housekeeping', { hasCaller: false });
    expect(proposals.hasWaitingCallers).toBe(false);
    const withdraw = call('call');
    expect(proposals.hasWaitingCallers).toBe(true);
    proposals.flush();
    expect(proposals.hasWaitingCallers).toBe(true);
    expect(withdraw()).toBe(false);
    expect(proposals.hasWaitingCallers).toBe(false);
    call('other');
    proposals.flush();
    apply();
    expect(results).toEqual(['housekeeping done', 'call done', 'other done']);
    expect(proposals.hasWaitingCallers).toBe(false);
  });

  it('fails a call that cannot be encoded, and sends the others', () => {
    proposals.begin(machine.nodeUp('n1'));
    const broken: Partial<Proposal> = {
      encode: (builder) => {
        pause({ namespace: 'default', fn: 'half encoded', paused: true }).encode(builder);
        throw new Error('no');
      },
    };
    call('a');
    call('broken', broken);
    call('b', { command: (position) => results.push(`b answered at ${position}`) });
    proposals.flush();
    expect(results).toEqual(['broken INTERNAL NOT_APPLIED']);
    expect(logged).toHaveLength(1);
    apply();
    expect(results.slice(1)).toEqual(['b answered at 0', 'a done', 'b done']);
    expect(machine.core.queue('default', 'half encoded')).toBeNull();
    expect(machine.core.queue('default', 'b')?.paused).toBe(true);
    // No empty batch is sent.
    call('broken', broken);
    proposals.flush();
    expect(sent).toEqual([]);
    call('c');
    proposals.flush();
    expect(sent.map((one) => one.number)).toEqual([2]);
    apply();
    expect(results.at(-1)).toBe('c done');
    expect(proposals.pendingBytes).toBe(0);
  });

  it('when the node stops, reports an unknown outcome only for calls that were already sent', () => {
    proposals.begin(machine.nodeUp('n1'));
    call('sent');
    proposals.flush();
    call('waiting');
    proposals.close();
    call('late');
    expect(results).toEqual([
      'waiting SHUTTING_DOWN NOT_APPLIED',
      'sent OUTCOME_UNKNOWN UNKNOWN',
      'late SHUTTING_DOWN NOT_APPLIED',
    ]);
  });

  it('cannot withdraw a call that has already failed', () => {
    const withdraw = [call('large', { bytes: 2_000 })];
    proposals.close();
    withdraw.push(call('late'));
    expect(withdraw.map((one) => one())).toEqual([false, false]);
    expect(results).toEqual(['large LIMIT_REACHED NOT_APPLIED', 'late SHUTTING_DOWN NOT_APPLIED']);
  });

  it('ignores the batches of other nodes', () => {
    const effects = new LocalEffects({ proposals } as never);
    proposals.begin(machine.nodeUp('n1'));
    call('own');
    proposals.flush();
    expect(effects.batchStart(proposals.incarnation + 1, 1)).toBe(false);
    effects.batchEnd();
    expect(results).toEqual([]);
  });
});
