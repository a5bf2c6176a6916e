import { beforeEach, describe, expect, it } from 'vitest';
import { LeasePolls } from '../../../../src/cluster/node/calls/lease-polls.js';
import type { LeaseRequest } from '../../../../src/cluster/node/contract/interface.js';
import type { Proposal } from '../../../../src/cluster/node/proposals/proposal-queue.js';
import { leaseStop } from '../../../../src/cluster/state/commands/leases.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { BatchBuilder } from '../../../../src/cluster/state/interface.js';
import type { CommandResult } from '../../../../src/cluster/state/types.js';
import type { World } from '../../../simulator/world.js';
import { job, newWorld, pass } from './parts.js';

const SESSION = 9;

describe('a call that leases jobs without a stream', () => {
  let world: World;
  let held: number[];
  let stops: number;
  let failing: boolean;
  let polls: LeasePolls;
  let answers: string[];

  beforeEach(() => {
    world = newWorld();
    held = [];
    stops = 0;
    failing = false;
    answers = [];
    const core = {
      sessionOfRequest: () => 0,
      heldTokens: () => held,
      seqOfToken: (token: number) => token,
      assignedJob: (seq: number) => job({ seq, token: seq, state: 'running', runTimeoutMs: 0 }),
      lease: () => ({ endWall: 0 }),
      assignmentBytes: () => 300,
      session: () => ({ id: SESSION, held: held.length, functions: [] }),
    };
    const proposals = {
      propose: (proposal: Proposal) => {
        const builder = {
          add: (number: number) => {
            if (number === leaseStop.number) stops += 1;
            else proposal.command?.(0, { refusal: null, value: SESSION, epoch: 1 } as CommandResult);
          },
        };
        if (failing) {
          proposal.failed(new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' }));
          return () => false;
        }
        proposal.encode(builder as unknown as BatchBuilder);
        proposal.done(1);
        return () => false;
      },
    };
    polls = new LeasePolls({
      core: core as never,
      clock: world.clock(0),
      proposals: proposals as never,
      reads: {} as never,
      undelivered: {} as never,
    });
  });

  function lease(name: string, waitMs: number, signal?: AbortSignal): void {
    const request: LeaseRequest = {
      namespace: 'default',
      worker: 'w',
      functions: [],
      maxJobs: 1,
      bytesMax: 1,
      waitMs,
      durationMs: 1_000,
      requestId: 'r',
    };
    polls.lease({ ...request, isRepeatable: true }, signal === undefined ? {} : { signal }).then(
      (jobs) => answers.push(`${name} ${jobs.map((one) => one.token).join()}`),
      (error: GearmeshError) => answers.push(`${name} ${error.code} ${error.outcome}`),
    );
  }

  function assign(token: number): void {
    held.push(token);
    polls.assigned(SESSION);
    polls.deliver();
  }

  it('returns waiting jobs at once', async () => {
    held = [4];
    lease('a', 1_000);
    await pass(world, 1);
    expect(answers).toEqual(['a 4']);
    expect(stops).toBe(0);
  });

  it('returns the first job that arrives', async () => {
    lease('a', 1_000);
    await pass(world, 500);
    assign(7);
    await pass(world, 1);
    expect(answers).toEqual(['a 7']);
    expect(stops).toBe(0);
  });

  it('ends its session and returns nothing if no job arrived in time', async () => {
    lease('a', 1_000);
    await pass(world, 1_001);
    expect(answers).toEqual(['a ']);
    expect(stops).toBe(1);
  });

  it('returns the same job both times if it is sent twice with one request id', async () => {
    lease('first', 1_000);
    lease('again', 2_000);
    await pass(world, 500);
    assign(7);
    await pass(world, 1);
    expect(answers.sort()).toEqual(['again 7', 'first 7']);
  });

  it('can be aborted without affecting another call with the same request id', async () => {
    const call = new AbortController();
    lease('first', 1_000, call.signal);
    lease('again', 1_000);
    await pass(world, 1);
    call.abort();
    await pass(world, 1);
    expect(answers).toEqual(['first CANCELLED NOT_APPLIED']);
    expect(stops).toBe(0);
    assign(7);
    await pass(world, 1);
    expect(answers).toEqual(['first CANCELLED NOT_APPLIED', 'again 7']);
  });

  it('has an unknown outcome if it was aborted and the end of its session is not confirmed', async () => {
    const call = new AbortController();
    lease('a', 1_000, call.signal);
    await pass(world, 1);
    failing = true;
    call.abort();
    await pass(world, 1);
    expect(answers).toEqual(['a CANCELLED UNKNOWN']);
  });

  it('rule: skipped log - a waiting call finds jobs that were assigned in a skipped part of the log', async () => {
    lease('a', 1_000);
    await pass(world, 1);
    held = [3];
    polls.resync();
    await pass(world, 1);
    expect(answers).toEqual(['a 3']);
  });

  it('ends when its node stops', async () => {
    lease('a', 60_000);
    await pass(world, 1);
    polls.close();
    lease('late', 60_000);
    await pass(world, 1);
    expect(answers.sort()).toEqual(['a ', 'late ']);
  });
});
