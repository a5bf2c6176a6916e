import { describe, expect, it } from 'vitest';
import { asFunction, CoreFixture, complete, SECRET, withOldLevels } from './fixture.js';

describe('sessions', () => {
  it('have views with all their fields', () => {
    const fixture = new CoreFixture();
    const id = fixture.open(3, ['f', 'g']);
    fixture.submit();
    expect(fixture.core.session(id)).toMatchObject({
      id,
      epoch: 1,
      namespace: 'default',
      name: 'worker',
      node: 'n1',
      state: 'attached',
      credit: 2,
      held: 1,
    });
    expect(fixture.core.queue('default', 'g')).toMatchObject({ workers: 1, credits: 2 });
  });

  it('get only jobs of their namespace and functions', () => {
    const fixture = new CoreFixture();
    fixture.open(5, ['f']);
    const other = fixture.do((b) => b.submit('other', fixture.spec())).submissions.get(0)!.seq;
    const g = fixture.submit({ function: 'g' });
    expect([fixture.state(other), fixture.state(g)]).toEqual(['queued', 'queued']);
  });

  it('serve the highest priority first, then the oldest, across all their functions', () => {
    withOldLevels();
    const fixture = new CoreFixture();
    const low = fixture.submit({ priority: 2 });
    const g = fixture.submit({ function: 'g' });
    const f = fixture.submit();
    const high = fixture.submit({ function: 'g', priority: 0 });
    const session = fixture.open(4, ['f', 'g']);
    expect(fixture.core.heldTokens(session).map((token) => fixture.core.seqOfToken(token))).toEqual([
      high,
      g,
      f,
      low,
    ]);
  });

  it('take turns', () => {
    const fixture = new CoreFixture();
    const sessions = [fixture.open(2), fixture.open(2), fixture.open(2)];
    const order = Array.from({ length: 6 }, () => fixture.core.job(fixture.submit())!.session);
    expect(order).toEqual([...sessions, ...sessions]);
  });

  it('run no more jobs of a function at once than its concurrency allows', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(10, [{ name: 'f', concurrency: 1, runTimeoutMs: 0 }, 'g']);
    const [a, b] = [fixture.submit(), fixture.submit()];
    const g = fixture.submit({ function: 'g' });
    expect([a, b, g].map((seq) => fixture.state(seq))).toEqual(['running', 'queued', 'running']);
    fixture.outcome(session, complete(a, fixture.token(a)), 11);
    expect(fixture.state(b)).toBe('running');
  });

  it('can change their functions without affecting running jobs', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(10, ['f']);
    const f = fixture.submit();
    const g = fixture.submit({ function: 'g' });
    const effects = fixture.do((b) => b.sessionFunctions(session, 1, [asFunction('g')]));
    expect(effects.results.get(0)!.refusal).toBeNull();
    expect([fixture.state(f), fixture.state(g)]).toEqual(['running', 'running']);
    expect(fixture.state(fixture.submit())).toBe('queued');
    expect(fixture.do((b) => b.sessionFunctions(99, 1, [])).results.get(0)!.refusal).toBe('SESSION_UNKNOWN');
  });

  it('release their jobs at once when they close, and the attempts do not count', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2);
    const seq = fixture.submit();
    const effects = fixture.do((b) => b.sessionClose(session, 1));
    expect(effects.of('closed')).toEqual([`closed ${session} at 1`]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', attempt: 0 });
    expect(fixture.core.session(session)).toBeNull();
  });

  it('lose their jobs with the connection if they are not resumable', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2, ['f'], false);
    const seq = fixture.submit();
    const effects = fixture.do((b) => b.sessionDetach(session, 1));
    expect(effects.of('closed')).toEqual([`closed ${session} at 1`]);
    expect(fixture.core.job(seq)).toMatchObject({
      state: 'queued',
      attempt: 1,
      error: { code: 'WORKER_LOST' },
    });
  });

  it('keep their jobs for the grace period if they are resumable', () => {
    const fixture = new CoreFixture({ sessionGraceMs: 1_000, maxAttempts: 1 });
    const session = fixture.open(2);
    const seq = fixture.submit();
    fixture.do((b) => b.acks(session, 1, [fixture.token(seq)]));
    fixture.do((b) => b.sessionDetach(session, 1));
    expect(fixture.core.session(session)!.state).toBe('detached');
    fixture.advanceElapsed(999);
    expect(fixture.state(seq)).toBe('running');
    fixture.advanceElapsed(1);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'failed', error: { code: 'WORKER_LOST' } });
    expect(fixture.core.session(session)).toBeNull();
  });

  it('attach again only with their secret', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const attach = (id: number, secret: Uint8Array) =>
      fixture.do((b) => b.sessionAttach(id, secret, [])).results.get(0)!;
    expect(attach(session, Buffer.alloc(16)).refusal).toBe('SESSION_UNKNOWN');
    expect(attach(77, SECRET).refusal).toBe('SESSION_UNKNOWN');
    expect(attach(session, SECRET)).toMatchObject({ refusal: null, value: session, epoch: 2 });
  });

  it('that exceed a limit are refused, and the refusal names the limit', () => {
    const fixture = new CoreFixture({
      sessionsMax: 1,
      functionsPerSessionMax: 2,
      functionsMax: 2,
      creditsPerSessionMax: 3,
    });
    const open = (functions: string[]) =>
      fixture
        .do((b) =>
          b.sessionOpen({
            namespace: 'default',
            name: '',
            secretDigest: SECRET,
            functions: functions.map(asFunction),
            resumable: true,
            credit: 100,
          }),
        )
        .results.get(0)!;
    expect(open(['a', 'b', 'c']).limit).toBe('functionsPerSessionMax');
    fixture.submit({ function: 'x' });
    expect(open(['a', 'b']).limit).toBe('functionsMax');
    const { value } = open(['x']);
    expect(fixture.core.session(value)!.credit).toBe(2);
    expect(open(['x'])).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'sessionsMax', limitValue: 1 });
  });
});

it('the state remembers 64 nodes, and forgets the oldest one that is down', () => {
  const f = new CoreFixture();
  for (let i = 2; i <= 64; i++) f.startNode(`n${i}`, i);
  for (const incarnation of [9, 5]) f.do((b) => b.nodeDown(incarnation));
  f.startNode('n65', 65);
  const names = f
    .replica()
    .core.nodes()
    .map(({ name }) => name);
  expect([names.length, ['n1', 'n5', 'n9', 'n65'].filter((name) => names.includes(name))]).toEqual([
    64,
    ['n1', 'n9', 'n65'],
  ]);
});
