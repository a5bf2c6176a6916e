/** Goal: the thresholds of the checks, and the findings that test/integration/doctor.test.ts cannot cause in real nodes. */
import { expect, test } from 'vitest';
import { Cluster, Node } from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import { FindingStatus } from '../../../../../proto/gen/gearmesh/v1/diagnosis.js';
import type { Evictions } from '../../../../../src/cluster/state/jobs/evictions.js';
import type { ClusterInfo } from '../../../../../src/sdk/client/index.js';
import type { Finding } from '../../../../../src/server/health/doctor/finding.js';
import {
  checkClock,
  checkFiles,
  checkMemory,
  checkRefusals,
  checkSpace,
  checkSync,
  checkTransit,
} from '../../../../../src/server/health/doctor/machine-checks.js';
import {
  checkCatchUp,
  checkData,
  checkLimits,
  checkPeerList,
  checkRetention,
} from '../../../../../src/server/health/doctor/member-checks.js';
import {
  checkAccess,
  checkCertificates,
  checkMounts,
} from '../../../../../src/server/health/doctor/security-checks.js';
import { fromCluster } from '../../../../../src/shared/model/jobs/convert.js';
import { checkCluster } from '../../../../../src/tools/cli/cluster/cluster-checks.js';
import { findingsText } from '../../../../../src/tools/cli/commands/doctor.js';

type Member = ClusterInfo['nodes'][number];

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const NOW = 1_000 * DAY;

const problems = (findings: readonly Finding[]): string =>
  findings
    .filter(({ status }) => status !== FindingStatus.OK)
    .map(
      ({ status, check, node, text, action }) =>
        `${FindingStatus[status]} ${check} ${node}: ${text} → ${action}`,
    )
    .join('\n');

/** A healthy cluster as its leader n1 knows it, except for the given fields. */
function view(
  members: readonly Partial<Member>[] = [{}, {}, {}],
  fields: Partial<ClusterInfo> = {},
): ClusterInfo {
  const empty = fromCluster({ ...Cluster.decode(new Uint8Array()), nodes: [Node.decode(new Uint8Array())] });
  const healthy = { ...empty.nodes[0]!, role: 'follower', condition: 'serving', reachable: true } as const;
  return {
    ...empty,
    ...{
      leader: 'n1',
      answeredBy: 'n1',
      featureLevel: 5,
      nextFeatureLevel: 5,
      lastBackupAt: new Date(NOW - 25 * HOUR),
    },
    nodes: members.map((member, at) => ({ ...healthy, name: `n${at + 1}`, ...member })),
    ...fields,
  };
}

test.each<[string, ClusterInfo[], RegExp]>([
  ['nothing in a healthy cluster', [view()], /^$/],
  [
    'a stalled member',
    [view([{}, {}, { condition: 'stalled' }])],
    /WARNING members n3: applies the log too slowly/,
  ],
  ['a stopping member', [view([{}, {}, { condition: 'draining' }])], /WARNING members n3: is stopping/],
  [
    'a starting member',
    [view([{}, {}, { condition: 'starting' }])],
    /WARNING members n3: .*does not serve yet/,
  ],
  [
    'a single voter',
    [view([{}])],
    /^WARNING voters : 1 voter; the cluster tolerates no loss → .*cluster add"$/,
  ],
  [
    'a learner that is behind',
    [view([{}, {}, {}, { role: 'learner', condition: 'catching-up' }])],
    /^WARNING members n4: .*catching up[^\n]*$/,
  ],
  [
    'a member that waits at another address',
    [view([{}, {}, { condition: 'unreachable' }], { joining: [{ name: 'n3', peerAddress: 'new:1' }] })],
    /^ERROR members n3: .* from new:1 → run "gearmesh cluster replace n3"\nWARNING voters/,
  ],
  ['an even number of voters', [view([{}, {}, {}, {}])], /^WARNING voters : 4 voters; .*an even number/],
  [
    'different hashes that only a follower has seen',
    [view(), view(undefined, { answeredBy: 'n2', hashDisagreement: 'state hashes differ at index 7' })],
    /^ERROR replicas : state hashes differ at index 7/,
  ],
  [
    'a node without a leader, even if its view comes first',
    [view(undefined, { answeredBy: 'n3', leader: '', term: 9 }), view()],
    /^ERROR leader n3: knows no leader, although n1 leads[^\n]*$/,
  ],
  [
    'an old backup',
    [view(undefined, { lastBackupAt: new Date(NOW - 27 * HOUR) })],
    /^WARNING backup : .* 27 h old/,
  ],
])('the checks of the cluster find %s', (_what, views, expected) => {
  expect(problems(checkCluster(views, NOW))).toMatch(expected);
});

const certificate = (lifetime: number, left: number): Finding[] => {
  const validities = [{ file: 'f', fromWall: NOW + left - lifetime, untilWall: NOW + left }];
  return checkCertificates('n', { validities, unsuitable: [], reloadProblem: null }, NOW);
};
const space = (freeBytes: number): Finding[] =>
  checkSpace('n', { freeBytes, reserveBytes: 100, growthBytes: 50 });
const files = (connections: number, idle = 0): Finding[] =>
  checkFiles('n', { filesMax: 8_192, connections, idle, connectionsMax: 100 });
const refused = (agoMs: number): Finding[] =>
  checkRefusals('n', [{ listener: 'http', agoMs, limit: 2_048, cause: 'cause', remedy: 'remedy' }]);
const memory = (residentBytes: number): Finding[] =>
  checkMemory('n', { limitBytes: 100, residentBytes, jobsBytes: 50 });
const limit = (name: string, used: number): Finding[] =>
  checkLimits([{ name: `limits.${name}`, value: 100, used }]);
const blobs = (missingBlobs: number): Finding[] =>
  checkData('n', { waitsBecause: null, setAside: [], conflicts: [], missingBlobs });
const evicted = (
  isFailed: boolean,
  agoMs: number,
  cause: Evictions['cause'] = 'limits.retained-jobs-max',
): Finding[] =>
  checkRetention([{ cause, isFailed, jobs: 1_200, lastWall: NOW - agoMs, lastKeptMs: 5 * HOUR }], NOW);

test.each<[string, Finding[], Finding[], RegExp]>([
  [
    'a waiting erasure',
    blobs(0),
    checkData('n', {
      waitsBecause: null,
      setAside: [],
      conflicts: [],
      missingBlobs: 0,
      erasureObstacle: 'no room',
    }),
    /^WARNING.*not erased yet, because no room/,
  ],
  [
    'evicted failed jobs',
    evicted(true, DAY + 1),
    evicted(true, DAY),
    /^WARNING.*retained-jobs-max has evicted 1,?200 failed jobs.* 5 h/,
  ],
  [
    'other evicted jobs',
    evicted(false, HOUR + 1),
    evicted(false, HOUR, 'memory'),
    /^WARNING.*low memory has evicted/,
  ],
  ['the median of the syncs', checkSync('n', [900, 1, 20]), checkSync('n', [21, 1, 21]), /^WARNING/],
  [
    'the syncs of a busy node',
    checkSync('n', [20], true),
    checkSync('n', [21], true),
    /^UNKNOWN .*→ the node lacks CPU time/,
  ],
  ['the space for growth', space(150), space(149), /^WARNING/],
  [
    'most other clocks',
    checkClock('n', [5_000, 0]),
    checkClock('n', [-5_000, -1_001]),
    /1,001 ms ahead of 2/,
  ],
  ['the connections', files(80), files(81), /^WARNING/],
  ['the connections that are not idle', files(100, 20), files(100, 19), /^WARNING/],
  [
    'the age of a refusal',
    refused(600_001),
    refused(600_000),
    /^WARNING .*http port .* 2,048.*cause → remedy/,
  ],
  ['the resident memory', memory(90), memory(91), /^WARNING/],
  ['a limit', limit('jobs-max', 80), limit('jobs-max', 100), /^ERROR/],
  ['a limit on groups', limit('groups-max', 92), limit('groups-max', 93), /^WARNING/],
  ['the limit of ids', limit('dedupe-entries-max', 80), limit('dedupe-entries-max', 100), /^WARNING/],
  ['missing blobs', blobs(0), blobs(1), /^WARNING/],
  [
    'a long-lived certificate',
    certificate(365 * DAY, 14 * DAY),
    certificate(365 * DAY, 13 * DAY),
    /^WARNING/,
  ],
  ['a short-lived certificate', certificate(DAY, 5 * HOUR), certificate(DAY, 0), /^ERROR .*restart no node/],
  [
    '--peers',
    checkPeerList('n', ['n'], ['n']),
    checkPeerList('n', ['n'], ['n', 'm']),
    /not find its cluster/,
  ],
  [
    'old --peers',
    checkPeerList('n', ['m'], ['n', 'm']),
    checkPeerList('n', ['gone'], ['n', 'm']),
    /not find/,
  ],
  ['access', checkAccess('n', 'off', false), checkAccess('n', 'count', true), /executes unauthorised calls/],
])('%s: the last good and a bad value', (_what, good, bad, expected) => {
  expect(problems(good)).toBe('');
  expect(problems(bad)).toMatch(expected);
});

test('only a file below a mount of one version of a Secret counts as mounted with subPath', () => {
  const mountInfo = [
    '1 0 0:1 / / rw - overlay overlay rw',
    '2 1 0:2 / /whole ro - tmpfs tmpfs rw',
    '3 1 0:3 /..2026_09_22_07_13_06.304477130/tls.crt//deleted /my\\040tls/tls.crt ro - tmpfs tmpfs rw',
    '4 1 8:1 /kubelet/volumes/ca/..2026_09_22_07_13_06.1/cas /cas ro - ext4 /dev/sda1 rw',
    '5 1 8:1 /home/me/admin.token /admin.token ro - ext4 /dev/sda1 rw',
    '',
  ].join('\n');
  const paths = {
    whole: '/whole/..2026_09_22_07_13_06.304477130/tls.crt',
    file: '/my tls/tls.crt',
    folder: '/cas/ca.crt',
    neighbour: '/cas2/ca.crt',
    docker: '/admin.token',
  };
  expect(problems(checkMounts('n', new Map(Object.entries(paths)), mountInfo))).toMatch(
    /the node: file, folder →/,
  );
});

test('the text joins equal findings, ends with the errors, and escapes what nodes have sent', () => {
  const at = (node: string, status: 'ok' | 'error', text: string) =>
    ({ check: 'peers', status, node, text, action: status === 'ok' ? null : 'act' }) as const;
  const lines = findingsText([
    ...[at('n1', 'error', 'a\n\u001b[2J'), at('n2', 'error', 'a\n\u001b[2J')],
    ...[at('n3', 'ok', 'x'), at('n4', 'ok', 'y'), at('n5', 'ok', 'x')],
  ]).split('\n');
  expect(lines).toEqual([
    'ok       peers  n3, n5: x; n4: y',
    expect.stringMatching(/^error +peers +n1, n2: a[ -~]+2J$/),
    '                → act',
    '',
    '2 errors, 0 warnings',
  ]);
});

test('reports a node that rejects work for lack of memory, although its process is small', () => {
  const findings = checkMemory('n', { limitBytes: 100, residentBytes: 50, jobsBytes: 25, isLow: true });
  expect(findings).toMatchObject([{ status: FindingStatus.ERROR }]);
});

test('reports a long queue for room and a recent disconnection, but not a burst or an old one', () => {
  const check = (presentMs: number, cutAgoMs: number): string => {
    const queues = [{ name: 'sending', waiting: 40, totalMs: HOUR, presentMs }] as const;
    return problems(checkTransit('n', { shares: [], queues, cuts: 3, cutAgoMs }));
  };
  expect(check(9_000, HOUR)).toBe('');
  expect(check(12_000, HOUR)).toMatch(
    /^WARNING transit n: .*room for sending for 12 s.* 40 calls .*slow clients/,
  );
  expect(check(0, 60_000)).toMatch(/^WARNING transit n: .*disconnected 3 stalled clients/);
});

test('a peer that cannot catch up is an error of that peer, with its cause', () => {
  const peers = [
    { peer: 'n2', obstacle: null },
    { peer: 'n3', obstacle: { cause: 'throughput', text: 'it is too slow' } },
  ] as const;
  expect(problems(checkCatchUp(peers))).toMatch(
    /^ERROR members n3: cannot catch up: it is too slow → .*#a-node-cannot-catch-up$/,
  );
});
