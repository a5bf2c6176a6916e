import { describe, expect, it } from 'vitest';
import { asFunction, CoreFixture, complete, fail, release, SECRET, withOldLevels } from './fixture.js';

/** The rules of docs/internals/rules.md that the state machine implements. */

describe('a node that returns has missed effects', () => {
  it('rule: skipped log - another NodeUp starts a new incarnation; a repeated proposal of the same one changes nothing', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const first = fixture.incarnation;
    expect(fixture.startNode('n1', 1).lines).toEqual([`up n1 1 ${first}`]);
    expect(fixture.core.session(session)!.state).toBe('attached');
    const effects = fixture.startNode('n1', 2);
    expect(fixture.incarnation).toBe(first + 1);
    expect(effects.of('retired')).toEqual([`retired ${first}`]);
    expect(fixture.core.session(session)!.state).toBe('detached');
    expect(fixture.core.lastBatch(first)).toBe(-1);
    expect(fixture.core.nodes()).toMatchObject([{ name: 'n1', incarnation: first + 1, up: true }]);
  });

  it('rule: skipped log - only the next batch of a live incarnation is applied', () => {
    const fixture = new CoreFixture();
    const node = fixture.incarnation;
    const batch = (number: number) => {
      fixture.builder.submit('default', fixture.spec());
      return fixture.builder.finish(node, number);
    };
    expect(fixture.apply([batch(2)]).lines).toEqual([`skipped ${node}/2 expected 1`]);
    fixture.apply([batch(1)]);
    expect(fixture.apply([batch(1)]).lines).toEqual([`skipped ${node}/1 expected 2`]);
    fixture.apply([batch(2)]);
    expect(fixture.core.lastBatch(node)).toBe(2);
    expect(fixture.core.counts().jobs).toBe(2);
    fixture.startNode('n2', 5);
    fixture.do((b) => b.nodeDown(node));
    expect(fixture.apply([batch(3)]).lines).toEqual([`skipped ${node}/3 expected 0`]);
    expect(fixture.apply([batch(1)]).lines).toEqual([`skipped ${node}/1 expected 0`]);
    expect(fixture.core.counts().jobs).toBe(2);
  });
});

describe('attach and detach race', () => {
  it('rule: attach and detach - detach, credit, acknowledgement and release of an old epoch do nothing', () => {
    withOldLevels();
    const fixture = new CoreFixture({ ackTimeoutMs: 100 });
    const session = fixture.open(1);
    const seq = fixture.submit();
    const token = fixture.token(seq);
    fixture.do((b) => b.sessionAttach(session, SECRET, [token]));
    expect(fixture.core.session(session)).toMatchObject({ epoch: 2, credit: 0, held: 1 });
    fixture.do((b) => b.sessionDetach(session, 1));
    fixture.do((b) => b.sessionClose(session, 1));
    fixture.do((b) => b.credit(session, 1, 50));
    const released = fixture.do((b) => b.outcomes(session, 1, 50, [release(seq, token)]));
    expect(released.outcomes.get(0)!.refusal).toBe('LEASE_LOST');
    expect(fixture.core.session(session)).toMatchObject({ state: 'attached', credit: 0, held: 1 });
    // A completion is valid in any epoch: the lease token protects the job.
    const done = fixture.do((b) => b.outcomes(session, 1, 50, [complete(seq, token)]));
    expect(done.outcomes.get(0)!.refusal).toBeNull();
    expect(fixture.core.session(session)!.credit).toBe(0);
    fixture.do((b) => b.credit(session, 2, 1));
    const next = fixture.submit();
    fixture.do((b) => b.acks(session, 1, [fixture.token(next)]));
    fixture.advanceElapsed(100);
    expect(fixture.state(next)).toBe('queued');
  });

  it('rule: attach and detach - credit is cumulative within an epoch: a repeated command counts once', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(0);
    for (let i = 0; i < 3; i++) fixture.do((b) => b.credit(session, 1, 2));
    const seqs = [fixture.submit(), fixture.submit(), fixture.submit()];
    expect(seqs.map((seq) => fixture.state(seq))).toEqual(['running', 'running', 'queued']);
    fixture.do((b) => b.credit(session, 1, 2));
    expect(fixture.state(seqs[2]!)).toBe('queued');
  });

  it('rule: attach and detach - detach sets the credit to 0', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(5);
    fixture.do((b) => b.sessionDetach(session, 1));
    expect(fixture.state(fixture.submit())).toBe('queued');
    fixture.do((b) => b.credit(session, 1, 10));
    expect(fixture.core.counts().running).toBe(0);
  });

  it('rule: attach and detach - attach lists the tokens still held, and the core releases the others', () => {
    const fixture = new CoreFixture({ initialBackoffMs: 0 });
    const session = fixture.open(3);
    const [kept, lost, unseen] = [fixture.submit(), fixture.submit(), fixture.submit()];
    const tokens = [kept, lost, unseen].map((seq) => fixture.token(seq));
    fixture.do((b) => b.acks(session, 1, tokens.slice(0, 2)));
    fixture.do((b) => b.sessionDetach(session, 1));
    fixture.startNode('n2', 2);
    const effects = fixture.do((b) => b.sessionAttach(session, SECRET, [tokens[0]!, 4711]));
    expect(effects.results.get(0)).toMatchObject({ refusal: null, epoch: 2 });
    expect(effects.of('lease lost').map((line) => line.split(' ')[4])).toEqual([`${lost}`, `${unseen}`]);
    expect(fixture.core.heldTokens(session)).toEqual([tokens[0]]);
    // The attempt that the worker had received counts; the other one does not.
    expect([lost, unseen].map((seq) => fixture.core.job(seq)!.attempt)).toEqual([1, 0]);
    expect(fixture.core.session(session)!.node).toBe('n2');
    fixture.advanceElapsed(60_000);
    expect(fixture.state(kept)).toBe('running');
  });
});

describe('an outcome is repeated', () => {
  const setUp = (settings = {}) => {
    const fixture = new CoreFixture({ initialBackoffMs: 0, ...settings });
    const session = fixture.open(1);
    const seq = fixture.submit();
    return { fixture, session, seq, token: fixture.token(seq) };
  };

  it('rule: outcome repeated - the same outcome gets the same answer, even after the job was deleted; a different one is LEASE_LOST', () => {
    for (const retentionMs of [60_000, 0]) {
      const { fixture, session, seq, token } = setUp({ retentionMs });
      const first = fixture.outcome(session, complete(seq, token)).outcomes.get(0)!;
      fixture.advance(10);
      expect(fixture.outcome(session, complete(seq, token)).outcomes.get(0)).toEqual(first);
      expect(fixture.outcome(session, complete(seq, token, 'other')).outcomes.get(0)!.refusal).toBe(
        'LEASE_LOST',
      );
      expect(fixture.outcome(session, fail(seq, token)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
      expect(fixture.outcome(session, complete(seq, token + 1)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
    }
  });

  it('rule: outcome repeated - the answer is the same while the next attempt runs', () => {
    const { fixture, session, seq, token } = setUp();
    const first = fixture.outcome(session, fail(seq, token), 2).outcomes.get(0)!;
    expect(fixture.state(seq)).toBe('running');
    expect(fixture.outcome(session, fail(seq, token)).outcomes.get(0)).toEqual(first);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', attempt: 2 });
  });

  it('rule: outcome repeated - a lease that ended without an outcome stays lost', () => {
    withOldLevels();
    const { fixture, session, seq, token } = setUp({ ackTimeoutMs: 100 });
    fixture.advanceElapsed(100);
    expect(fixture.outcome(session, complete(seq, token)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
  });
});

describe('an apply is bounded', () => {
  const STEPS = 20;
  /**
   * Applies entries until no work is left. Checks that the number of effects of each entry is bounded, and returns the number of
   * entries.
   */
  const drain = (fixture: CoreFixture): number => {
    let entries = 0;
    do {
      const effects = fixture.apply([]);
      expect(effects.of('job').length).toBeLessThanOrEqual(STEPS * 5 + 5);
      entries++;
    } while (fixture.core.nextDue().hasWork);
    return entries;
  };

  it('rule: bounded apply - due timers continue with the following entries', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    for (let i = 0; i < 200; i++) fixture.submit({ delayMs: 100 });
    fixture.wall += 100;
    expect(drain(fixture)).toBeGreaterThanOrEqual(10);
    expect(fixture.core.counts().waiting).toBe(200);
  });

  it('rule: bounded apply - a purge continues with the following entries', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    for (let i = 0; i < 200; i++) fixture.submit();
    fixture.do((b) => b.purge('default', 'f', ['queued']));
    expect(fixture.core.counts().jobs).toBeGreaterThan(100);
    expect(drain(fixture)).toBeGreaterThanOrEqual(9);
    expect(fixture.core.counts().jobs).toBe(0);
  });

  it('rule: bounded apply - NodeDown with many sessions and jobs continues with the following entries', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    const node = fixture.incarnation;
    for (let i = 0; i < 30; i++) fixture.open(5, ['f'], i % 2 === 0);
    for (let i = 0; i < 150; i++) fixture.submit();
    expect(fixture.core.counts().running).toBe(150);
    fixture.startNode('n2', 2);
    fixture.do((b) => b.nodeDown(node));
    expect(drain(fixture)).toBeGreaterThanOrEqual(3);
    expect(fixture.core.counts()).toMatchObject({ sessions: 15, running: 75, waiting: 75 });
    fixture.elapsedUs += 10_000_000;
    expect(drain(fixture)).toBeGreaterThanOrEqual(4);
    expect(fixture.core.counts()).toMatchObject({ sessions: 0, running: 0, waiting: 150 });
  });

  it('rule: bounded apply - leases that an attach does not claim are released with the following entries, and no others', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    const session = fixture.open(100);
    for (let i = 0; i < 105; i++) fixture.submit();
    const held = fixture.core.heldTokens(session);
    expect(held).toHaveLength(100);
    const claimed = held.filter((token) => token % 3 === 0);
    // The claims are unsorted and repeated, and one is an unknown token.
    const claims = [...claimed].reverse().concat(claimed[0]!, 4_711);
    fixture.do((b) => b.sessionAttach(session, SECRET, claims));
    const left = fixture.core.heldTokens(session).length;
    expect(left).toBeGreaterThanOrEqual(100 - STEPS);
    expect(left).toBeLessThan(100);
    expect(fixture.core.nextDue().hasWork).toBe(true);
    // New leases of the new epoch are not affected, and one of the claimed leases ends meanwhile.
    fixture.do((b) => b.credit(session, 2, 3));
    const first = claimed.at(-1)!;
    fixture.outcome(session, complete(fixture.core.seqOfToken(first), first), 3);
    const copy = new CoreFixture();
    const restorer = copy.core.beginRestore();
    const cursor = fixture.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      restorer.page(page.key, page.bytes!);
    }
    restorer.finish();
    expect(copy.core.stateHash()).toBe(fixture.core.stateHash());
    expect(drain(fixture)).toBeGreaterThanOrEqual(2);
    const now = fixture.core.heldTokens(session);
    expect(now.filter((token) => token <= held.at(-1)!)).toEqual(claimed.filter((token) => token !== first));
    expect(now.filter((token) => token > held.at(-1)!)).toHaveLength(3);
    // A replica restored in the middle of the sweep reaches the same state.
    copy.wall = fixture.wall;
    copy.elapsedUs = fixture.elapsedUs;
    drain(copy);
    expect(copy.core.heldTokens(session)).toEqual(now);
  });

  it('rule: bounded apply - a second attach can claim leases that the first attach has not released yet', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    const session = fixture.open(100);
    for (let i = 0; i < 100; i++) fixture.submit();
    const held = fixture.core.heldTokens(session);
    fixture.do((b) => b.sessionAttach(session, SECRET, []));
    const left = fixture.core.heldTokens(session);
    expect(left.length).toBeGreaterThan(10);
    fixture.do((b) => b.sessionAttach(session, SECRET, left.slice(-10)));
    drain(fixture);
    expect(fixture.core.heldTokens(session)).toEqual(held.slice(-10));
  });

  it('rule: bounded apply - if one entry cannot use all the credit, the following entries assign the remaining jobs', () => {
    const fixture = new CoreFixture({ sweepSteps: STEPS });
    for (let i = 0; i < 500; i++) fixture.submit();
    const session = fixture.open(400);
    expect(fixture.core.session(session)!.held).toBe(STEPS * 5);
    expect(fixture.core.nextDue().hasWork).toBe(true);
    drain(fixture);
    expect(fixture.core.session(session)!.held).toBe(400);
  });

  it('rule: bounded apply - an entry does at most a few thousand steps by default', () => {
    const fixture = new CoreFixture();
    expect(fixture.core.settings.sweepSteps).toBeLessThanOrEqual(4_000);
    const total = fixture.core.settings.sweepSteps * 3;
    for (let i = 0; i < total; i++) fixture.submit({ delayMs: 100 });
    fixture.wall += 100;
    let entries = 0;
    do {
      const done = fixture.apply([]).of('job').length;
      expect(done).toBeLessThanOrEqual(fixture.core.settings.sweepSteps);
      entries += 1;
    } while (fixture.core.nextDue().hasWork);
    expect(entries).toBeGreaterThanOrEqual(3);
    expect(fixture.core.counts().waiting).toBe(total);
  });

  it('rule: bounded apply - sweeps end even when only one step is allowed', () => {
    const fixture = new CoreFixture({ sweepSteps: 1 });
    const node = fixture.incarnation;
    fixture.open(5, ['f'], false);
    fixture.open(5);
    for (let i = 0; i < 10; i++) fixture.submit();
    fixture.startNode('n2', 2);
    fixture.do((b) => b.nodeDown(node));
    fixture.ticks();
    fixture.advance(20_000);
    expect(fixture.core.counts()).toMatchObject({ sessions: 0, waiting: 10 });
  });
});

describe('everything that apply reads is replicated', () => {
  it('rule: replicated inputs - settings come from the log and its snapshots, not from the options of the node', () => {
    const fixture = new CoreFixture({ maxAttempts: 9 });
    fixture.do((b) => b.settings({ maxAttempts: 1 }));
    const other = new CoreFixture({ maxAttempts: 5 });
    const cursor = fixture.core.beginSnapshot();
    const restorer = other.core.beginRestore();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      restorer.page(page.key, page.bytes!);
    }
    restorer.finish();
    expect(other.core.settings).toEqual(fixture.core.settings);
    expect(other.core.stateHash()).toBe(fixture.core.stateHash());
  });
});

describe('a stalled node', () => {
  it('rule: stalled node - a job returns to its queue if its assignment is not acknowledged in time, and the attempt does not count', () => {
    withOldLevels();
    const fixture = new CoreFixture({ ackTimeoutMs: 1_000 });
    const session = fixture.open(1);
    const seq = fixture.submit();
    const token = fixture.token(seq);
    expect(fixture.core.nextDue().elapsedUs).toBe(fixture.elapsedUs + 1_000_000);
    fixture.advanceElapsed(999);
    expect(fixture.state(seq)).toBe('running');
    expect(fixture.advanceElapsed(1).of('lease lost')).toEqual([
      `lease lost ${session}/1 job ${seq} token ${token} unacknowledged`,
    ]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', attempt: 0 });
  });

  it('rule: stalled node - its sessions get no assignments until it has recovered', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(5);
    const node = fixture.incarnation;
    fixture.startNode('n2', 2);
    fixture.do((b) => b.nodeStalled(node, true));
    const seq = fixture.submit();
    expect(fixture.state(seq)).toBe('queued');
    expect(fixture.core.nodes()).toMatchObject([{ stalled: true }, { stalled: false }]);
    const effects = fixture.do((b) => b.nodeStalled(node, false));
    expect(effects.of('assigned').length).toBe(1);
    expect(fixture.core.session(session)!.held).toBe(1);
  });
});

describe('NodeDown', () => {
  it('rule: node down - all sessions of the node are treated as if their connections were lost', () => {
    const fixture = new CoreFixture({ sessionGraceMs: 500 });
    const node = fixture.incarnation;
    const resumable = fixture.open(1);
    const other = fixture.open(1, ['f'], false);
    const [a, b] = [fixture.submit(), fixture.submit()];
    fixture.do((builder) => builder.acks(resumable, 1, [fixture.token(a)]));
    fixture.startNode('n2', 2);
    const effects = fixture.do((builder) => builder.nodeDown(node));
    expect(effects.of('retired')).toEqual([`retired ${node}`]);
    expect(effects.of('detached')).toEqual([
      `detached ${resumable}/1 at ${node}`,
      `detached ${other}/1 at ${node}`,
    ]);
    expect([fixture.state(a), fixture.state(b)]).toEqual(['running', 'queued']);
    expect(fixture.core.nodes()[0]).toMatchObject({ name: 'n1', up: false });
    // The worker attaches in time at another node: the job continues under the same token.
    const token = fixture.token(a);
    fixture.do((builder) => builder.sessionAttach(resumable, SECRET, [token]));
    fixture.advanceElapsed(10_000);
    expect(fixture.outcome(resumable, complete(a, token)).outcomes.get(0)!.refusal).toBeNull();
  });
});

describe('the order of matching', () => {
  it('rule: matching - a session with hundreds of functions gets its jobs by priority, then by age', () => {
    const fixture = new CoreFixture({ functionsMax: 10_000 });
    const functions = Array.from({ length: 300 }, (_, i) => `f${i}`);
    for (const fn of functions) fixture.submit({ function: fn, priority: 1 });
    const session = fixture.open(0, functions);
    for (let i = 0; i < 5_000; i++) fixture.submit({ function: functions[i % 300]!, priority: 2 });
    const first = fixture.do((b) => b.credit(session, 1, 300)).of('assigned');
    const order = first.map((line) => Number(line.split(' ')[3]));
    expect(order).toEqual(Array.from({ length: 300 }, (_, i) => i + 1));
    const urgent = fixture.submit({ function: 'f7', priority: 0 });
    const next = fixture.do((b) => b.credit(session, 1, 301)).of('assigned');
    expect(next[0]).toContain(`job ${urgent} `);
  });

  it('rule: matching - sessions with different functions take turns in the order in which they started to wait', () => {
    const fixture = new CoreFixture();
    const kinds = [['f'], ['f', 'g'], ['f', 'h'], ['f']];
    const sessions = kinds.map((functions) => fixture.open(1, functions));
    const limited = fixture.open(1, [asFunction({ name: 'f', concurrency: 1, runTimeoutMs: 0 })]);
    const got = Array.from({ length: 5 }, () => fixture.core.job(fixture.submit())!.session);
    expect(got).toEqual([...sessions, limited]);
  });
});

describe('numbers', () => {
  it('rule: numbers - tokens and seqs ascend and are never reused, even after restores', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(100);
    let last = 0;
    for (let i = 0; i < 20; i++) {
      const seq = fixture.submit();
      const token = fixture.token(seq);
      expect(seq).toBe(i + 1);
      expect(token).toBeGreaterThan(last);
      last = token;
      fixture.outcome(session, complete(seq, token), 200);
      if (i !== 10) continue;
      const cursor = fixture.core.beginSnapshot();
      const pages: { key: string; bytes: Uint8Array | null }[] = [];
      for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false))
        pages.push(page);
      const restorer = fixture.core.beginRestore();
      for (const { key, bytes } of pages) restorer.page(key, bytes!);
      restorer.finish();
    }
    expect(last).toBe(20);
  });

  it('rule: numbers - seqs and tokens contain restore epoch and partition, and stay below 2^53', () => {
    // A seq or token consists of 5 bits for the restore epoch, 8 bits for the partition, and a counter of 40 bits.
    const BASE = (31 * 256 + 255) * 2 ** 40;
    const first = new CoreFixture();
    first.submit();
    // Edits the page `meta`: the highest restore epoch (31), the highest partition (255), and the counters of seqs and tokens.
    const restorer = first.core.beginRestore();
    for (const { key, bytes } of pagesOf(new CoreFixture())) {
      if (key === 'meta') {
        const at = bytes.indexOf('test') + 'test'.length;
        bytes.writeDoubleLE(31, at + 8);
        bytes.writeDoubleLE(255, at + 16);
        bytes.writeDoubleLE(BASE, at + 40);
        bytes.writeDoubleLE(BASE, at + 48);
      }
      restorer.page(key, bytes);
    }
    restorer.finish();
    first.useNode(1);
    const session = first.open(2);
    const [seq, next] = [first.submit(), first.submit()];
    expect([seq, next]).toEqual([BASE + 1, BASE + 2]);
    expect(first.token(next)).toBe(BASE + 2);
    expect(Number.isSafeInteger(BASE + 2 ** 40 - 1)).toBe(true);
    // Such numbers also work as keys of all indexes, and after a restore.
    const second = new CoreFixture();
    const again = second.core.beginRestore();
    for (const { key, bytes } of pagesOf(first)) again.page(key, bytes);
    again.finish();
    second.useNode(1);
    expect(second.core.job(next)).toEqual(first.core.job(next));
    expect(second.core.seqOfToken(BASE + 1)).toBe(seq);
    expect(second.outcome(session, complete(seq, BASE + 1)).outcomes.get(0)!.refusal).toBeNull();
    expect(second.submit()).toBe(BASE + 3);
  });
});

function pagesOf(fixture: CoreFixture): { key: string; bytes: Buffer }[] {
  const pages: { key: string; bytes: Buffer }[] = [];
  const cursor = fixture.core.beginSnapshot();
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    pages.push({ key: page.key, bytes: Buffer.from(page.bytes!) });
  }
  return pages;
}
