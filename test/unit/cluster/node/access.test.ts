import { describe, expect, it } from 'vitest';
import { parseToken } from '../../../../src/cluster/state/access/token-text.js';
import { TOKEN_USE_RESOLUTION_MS } from '../../../../src/cluster/state/access/types.js';
import type { ScheduleSpec } from '../../../../src/cluster/state/types.js';
import { parseCalendar } from '../../../../src/shared/base/time/calendar.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { actorOf, grantOf } from '../state/access-fixture.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const ADMIN = { actor: actorOf('admin') };
const READ = { consistency: 'linearizable', minRevision: 0 } as const;
const EVENTUAL = { consistency: 'eventual', minRevision: 0 } as const;

async function started(prepare: (node: SimNode) => unknown): Promise<SimFixture> {
  const fixture = new SimFixture(1, { upgradeSettleMs: 3_600_000 });
  for (const node of fixture.cluster.nodes) {
    prepare(node);
    void node.start();
  }
  await fixture.until(() => fixture.cluster.allReady(), 30_000);
  return fixture;
}

function scheduleOf(id: string): ScheduleSpec {
  const fields = { minute: '5', hour: '3', dayOfMonth: '*', month: '*', dayOfWeek: '*' };
  return { job: jobSpec({ id }), calendar: parseCalendar(fields, () => {})! };
}

async function auditLines(fixture: SimFixture): Promise<string[]> {
  await fixture.pass(2_000);
  const records = await fixture.settled(fixture.leader.node!.access.listAudit(0, 100, READ));
  return records.map(({ action, target, outcome }) => `${action} ${target} ${outcome}`);
}

/** Goal: every node has the same tokens and grants, and no fault brings back what an administrator has withdrawn. */
describe('access in a cluster', () => {
  it('rule: token secrets - only the digest of a secret reaches disks and logs', async () => {
    const fixture = await SimFixture.started(1);
    const node = fixture.follower.node!;
    const first = await fixture.settled(
      node.change('createToken', { name: 'ci', lifetimeMs: 60_000 }, ADMIN),
    );
    const second = await fixture.settled(
      node.change('rotateToken', { name: 'ci', lifetimeMs: null, overlapMs: 5_000 }, ADMIN),
    );
    expect(await fixture.settled(node.access.listTokens(READ))).toEqual([second.token]);
    await fixture.settled(fixture.leader.node!.engine!.snapshots.take());
    const { disk, node: leader } = fixture.leader;
    const written = Buffer.concat([
      ...disk.paths().map((path) => disk.contentOf(path)),
      Buffer.from(fixture.lines.join()),
    ]);
    for (const { secret, token } of [first, second]) {
      const { digest } = parseToken(secret)!;
      expect(Buffer.from(leader!.accessSource.tables!.key(token.id)!.digest)).toEqual(digest);
      const forms = [digest, secret.slice(-64), Buffer.from(secret.slice(-64), 'hex')];
      expect(forms.map((form) => written.includes(form as Buffer))).toEqual([true, false, false]);
    }
  });

  it('names the cause of each refusal', async () => {
    const fixture = await SimFixture.started(1, { nodes: 1 });
    const node = fixture.leader.node!;
    const refusal = (call: Promise<unknown>) => expect(fixture.settled(call)).rejects;
    await fixture.settled(node.change('createToken', { name: 'ci', lifetimeMs: 0 }, ADMIN));
    await refusal(node.change('createToken', { name: 'ci', lifetimeMs: 0 }, ADMIN)).toThrow(
      'token ci already exists',
    );
    await refusal(node.change('createToken', { name: '', lifetimeMs: -1 }, ADMIN)).toThrow(
      'name: is required; lifetime: must be from 0',
    );
    await refusal(node.change('grant', grantOf('token:x', 'viewer'), ADMIN)).toThrow('token x not found');
    await refusal(node.change('ungrant', grantOf('token:ci', 'viewer'), ADMIN)).toThrow(
      'token:ci has no grant',
    );
    await refusal(node.change('setEnforced', { enforced: true }, {})).toMatchObject({
      code: 'PERMISSION_DENIED',
    });
  });

  it('reports a change at an idle follower before the next heartbeat', async () => {
    const fixture = await SimFixture.started(2);
    await fixture.pass(3_000);
    const source = fixture.follower.node!.accessSource;
    const { revision } = source;
    const seen: boolean[] = [];
    source.onChange(() => seen.push(source.tables!.enforced));
    await fixture.settled(fixture.leader.node!.change('setEnforced', { enforced: true }, ADMIN));
    await fixture.pass(20);
    expect(seen).toEqual([true]);
    expect(source.revision).toBeGreaterThan(revision);
  });

  it('rule: access in apply - a change that a partitioned node delivers after the revocation of its actor has no effect', async () => {
    const fixture = await SimFixture.started(3);
    const away = fixture.follower;
    const node = fixture.leader.node!;
    const { token } = await fixture.settled(
      node.change('createToken', { name: 'boss', lifetimeMs: 0 }, ADMIN),
    );
    await fixture.settled(node.change('grant', grantOf('token:boss', 'admin'), ADMIN));
    for (const other of fixture.others(away)) fixture.cluster.network.cut(away.name, other.name);
    const late = away.node!.change(
      'createToken',
      { name: 'spare', lifetimeMs: 0 },
      { actor: actorOf('token:boss', token.id) },
    );
    await fixture.settled(node.change('revokeToken', { name: 'boss' }, ADMIN));
    fixture.cluster.network.heal();
    await expect(fixture.settled(late)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    expect(await fixture.settled(node.access.listTokens(READ))).toEqual([]);
    expect((await auditLines(fixture)).at(-1)).toMatch(/^token.create name=spare .* PERMISSION_DENIED$/);
  });

  it('rule: lasting revocation - a node that installs a snapshot does not repeat its access change', async () => {
    const fixture = await SimFixture.started(9, { snapshotLogBytes: 8 * 1024, keepLogBytes: 1024 });
    await fixture.until(() => fixture.agree());
    const { leader, follower: away } = fixture;
    const grant = grantOf('cert:a', 'worker');
    const source = away.node!.accessSource;
    const seen: unknown[] = [];
    source.onChange(() => seen.push(source.tables?.enforced));
    for (const other of fixture.others(away)) fixture.cluster.network.cut(other.name, away.name);
    const unanswered = away.node!.change('grant', grant, ADMIN).catch((error: unknown) => error);
    await fixture.until(() => fixture.core(leader).access.grants.size === 1);
    await fixture.settled(leader.node!.change('ungrant', grant, ADMIN));
    await fixture.settled(leader.node!.change('setEnforced', { enforced: true }, ADMIN));
    for (let i = 0; i < 100; i++) await fixture.submit(leader, { payload: Buffer.alloc(4_000) });
    await fixture.pass(5_000);
    fixture.cluster.network.heal();
    expect(await fixture.settled(unanswered)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    await fixture.until(() => fixture.cluster.allReady() && fixture.agree());
    expect(source.tables!.grantsOf('cert:a')).toEqual([]);
    expect(seen).toEqual([true]);
  });

  it('rule: lasting revocation - a node that restarts without a leader serves nothing until it has replayed the revocation', async () => {
    const fixture = await SimFixture.started(4);
    const { follower } = fixture;
    await fixture.settled(follower.node!.change('createToken', { name: 'ci', lifetimeMs: 0 }, ADMIN));
    await fixture.settled(follower.node!.engine!.snapshots.take());
    await fixture.settled(follower.node!.change('revokeToken', { name: 'ci' }, ADMIN));
    await fixture.pass(50);
    for (const node of fixture.cluster.nodes) node.kill(true);
    void follower.start();
    await fixture.until(() => Boolean(follower.node?.booted));
    const { access, accessSource } = follower.node!;
    expect(fixture.core(follower).access.hasTokens).toBe(true);
    expect(accessSource.tables).toBeNull();
    await expect(access.listTokens(EVENTUAL)).rejects.toThrow('this node is loading its state');
    await fixture.until(() => accessSource.tables !== null);
    expect(await access.listTokens(EVENTUAL)).toEqual([]);
  });

  it('rule: token use - the use of a token is written once an hour, without a new revision or an audit record', async () => {
    const fixture = await SimFixture.started(5, { nodes: 1 });
    const { leader } = fixture;
    const { accessSource } = leader.node!;
    await fixture.settled(leader.node!.change('createToken', { name: 'ci', lifetimeMs: 0 }, ADMIN));
    const { revision } = accessSource;
    const core = fixture.core(leader);
    for (let hour = 0; hour < 2; hour++) {
      await fixture.pass(2_000);
      const batch = core.lastBatch(fixture.incarnation(leader));
      for (let i = 0; i < 50; i++) {
        accessSource.tokenUsed('ci');
        await fixture.pass(0.2);
      }
      expect(core.lastBatch(fixture.incarnation(leader))).toBe(batch + 1);
      expect(core.access.tokens.get('ci')!.lastUsedWall).toBe(
        core.wall - (core.wall % TOKEN_USE_RESOLUTION_MS),
      );
      leader.setClock(TOKEN_USE_RESOLUTION_MS);
    }
    expect(accessSource.revision).toBe(revision);
    expect(await auditLines(fixture)).toHaveLength(1);
  });

  it('audits only the schedule commands that create or delete a schedule', async () => {
    const fixture = await SimFixture.started(6, { nodes: 1 });
    const node = fixture.leader.node!;
    const create = (id: string, uniqueKey: string) => {
      const spec = scheduleOf(id);
      return fixture.settled(
        node.change(
          'createSchedule',
          { namespace: 'ns', spec: { ...spec, job: { ...spec.job, uniqueKey } } },
          ADMIN,
        ),
      );
    };
    const { id } = await create(node.newJobId(), 'k');
    expect((await create(id, 'k')).disposition).toBe('same-id');
    expect((await create(node.newJobId(), 'k')).disposition).toBe('coalesced');
    await expect(create(id, 'other')).rejects.toMatchObject({ code: 'ID_REUSED' });
    const remove = () => fixture.settled(node.change('deleteSchedule', { namespace: 'ns', id }, ADMIN));
    await remove();
    await expect(remove()).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect(node.booted!.core.access.audit.list(0, 10)).toMatchObject([
      { action: 'schedule.create', outcome: 'OK' },
      { action: 'schedule.delete', outcome: 'OK' },
    ]);
  });

  it('rule: remaining schedules - a withdrawal lists the existing schedules that the principal created', async () => {
    const fixture = await SimFixture.started(6, { nodes: 1 });
    const node = fixture.leader.node!;
    const grant = grantOf('token:ci', 'submitter');
    await fixture.settled(node.change('createToken', { name: 'ci', lifetimeMs: 0 }, ADMIN));
    await fixture.settled(node.change('grant', grant, ADMIN));
    const [kept, deleted, foreign] = [node.newJobId(), node.newJobId(), node.newJobId()];
    for (const id of [kept, kept, deleted, foreign]) {
      const call = id === foreign ? ADMIN : { actor: actorOf('token:ci') };
      await fixture.settled(node.change('createSchedule', { namespace: 'a b', spec: scheduleOf(id) }, call));
    }
    await fixture.settled(node.change('deleteSchedule', { namespace: 'a b', id: deleted }, ADMIN));
    const schedules = [{ id: kept, namespace: 'a b', fn: 'f' }];
    expect(await fixture.settled(node.change('ungrant', grant, ADMIN))).toMatchObject({ schedules });
    expect(await fixture.settled(node.change('revokeToken', { name: 'ci' }, ADMIN))).toMatchObject({
      schedules,
    });
  });

  it.each([
    { checking: 'n1 n2 n3', enforced: true },
    { checking: 'n1 n2', enforced: false },
    { checking: 'n2 n3', enforced: false },
  ])(
    'is enforced from the formation on only if all nodes check callers: %j',
    async ({ checking, enforced }) => {
      const fixture = await started((node) =>
        Object.assign(node, { checksCallers: checking.includes(node.name) }),
      );
      await fixture.until(() => fixture.agree());
      expect(fixture.follower.node!.accessSource.tables!.enforced).toBe(enforced);
    },
  );
});

describe('the audit log of a cluster', () => {
  it('records each change with an actor once, and only the receiving node logs it', async () => {
    const fixture = await SimFixture.started(7);
    const node = fixture.follower.node!;
    const id = node.newJobId();
    await fixture.settled(
      Promise.allSettled([
        node.change('createQueue', { namespace: 'ns', fn: 'a b="c"' }, ADMIN),
        node.change('createQueue', { namespace: 'ns', fn: 'without-actor' }, {}),
        node.change('pauseQueue', { namespace: 'ns', fn: 'f' }, ADMIN),
        node.change('resumeQueue', { namespace: 'ns', fn: 'f' }, ADMIN),
        node.change('setQueueLimits', { namespace: 'ns', fn: 'f', jobsMax: [1, 2, 3] }, ADMIN),
        node.change(
          'setQueueFlow',
          { namespace: 'ns', fn: 'f', change: { perKey: { runningMax: 2 }, ordered: false } },
          ADMIN,
        ),
        node.change(
          'setKeyLimits',
          { namespace: 'ns', fn: 'f', key: 'a b', change: { limit: null, pauseMs: 5 } },
          ADMIN,
        ),
        node.change('purgeQueue', { namespace: 'ns', fn: 'f', states: ['queued', 'failed'] }, ADMIN),
        node.change('dropQueue', { namespace: 'ns', fn: 'g' }, ADMIN),
        node.change('deleteJob', { namespace: 'ns', id }, ADMIN),
        node.change('changeSettings', { jobsMax: 7 }, ADMIN),
        node.change('createSchedule', { namespace: 'ns', spec: scheduleOf(id) }, ADMIN),
        node.change('deleteSchedule', { namespace: 'ns', id }, ADMIN),
      ]),
    );
    await expect(
      fixture.settled(node.changeMembers({ kind: 'replace', names: ['n9'] }, ADMIN, () => {})),
    ).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    await fixture.settled(node.raiseLevel(ADMIN));
    await fixture.settled(node.transferLeadership(node.name, ADMIN));
    await fixture.settled(node.transferLeadership('', ADMIN));
    const lines = await auditLines(fixture);
    expect(lines).toEqual([
      'queue.create namespace=ns function="a b=\\"c\\"" OK',
      'queue.pause namespace=ns function=f OK',
      'queue.resume namespace=ns function=f OK',
      'queue.limit namespace=ns function=f high=1 normal=2 low=3 OK',
      'queue.flow namespace=ns function=f key_running=2 ordered=false OK',
      'queue.key namespace=ns function=f key=true limit=reset pause_ms=5 OK',
      'queue.purge namespace=ns function=f states=queued,failed OK',
      'queue.drop namespace=ns function=g NOT_FOUND',
      'settings.change jobs_max=7 OK',
      `schedule.create id=${id} namespace=ns function=f calendar="5 3 * * *" OK`,
      `schedule.delete id=${id} namespace=ns OK`,
      'cluster.replace node=n9 REQUESTED',
      `cluster.upgrade from_level=${node.booted!.core.level} REQUESTED`,
      `cluster.transfer to=${node.name} REQUESTED`,
      'cluster.transfer to="" REQUESTED',
    ]);
    const loggers = fixture.lines.flatMap((line) => /(\w+) access\.audit/.exec(line)?.[1] ?? []);
    expect(loggers).toEqual(lines.map(() => node.name));
  });
});
