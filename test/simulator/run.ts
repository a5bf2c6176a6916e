import { DEFAULT_TIMINGS } from '../../src/cluster/node/index.js';
import { DEFAULT_SETTINGS, type Settings } from '../../src/cluster/state/types.js';
import { checkAccess } from '../checker/access/check.js';
import { examine, type Guarantees, Recorder } from '../checker/index.js';
import { SimCluster, type SimClusterOptions } from './cluster.js';
import { checkComeBack } from './come-back.js';
import { Coverage } from './coverage.js';
import { CoverageRecorder } from './coverage-recorder.js';
import { DeadNodes } from './dead-nodes.js';
import { Absence } from './faults/absence.js';
import { AccessFaults } from './faults/access.js';
import { startCalendarFaults } from './faults/calendar.js';
import { FaultContext } from './faults/context.js';
import { Resizer } from './faults/resize.js';
import { FaultScheduler } from './faults/scheduler.js';
import { installOldPrograms } from './faults/upgrade.js';
import { HealthyNodes } from './healthy-nodes.js';
import { InvariantChecker } from './invariant-checker.js';
import { AheadScribe } from './journal/ahead-scribe.js';
import { RunJournal } from './journal/index.js';
import { keepJournal } from './journal/journal.js';
import { NeighbourScribe } from './journal/neighbour-scribe.js';
import { WorkerScribe } from './journal/worker-scribe.js';
import { checkLiveness } from './liveness/index.js';
import { ACCESS_FAULTS, type SimPlan } from './plan.js';
import type { RunReport, SimViolation } from './report.js';
import { checkAtRest, whyNotAtRest } from './rest.js';
import { checkSickMinority } from './sick-minority.js';
import { Workload } from './workload/index.js';
import { World } from './world.js';

const FORMATION_MS = 30_000;
/**
 * Longest extension of the fault phase, in virtual milliseconds. The phase is extended until the planned number of operations is
 * reached.
 */
const EXTENSION_MS = 30_000;
/** Time after the last fault within which all accepted work must have ended, in virtual milliseconds. */
const LIVENESS_MS = 180_000;
const CHECK_MS = 250;
/**
 * Allowance for the small clock errors that any node may have, in milliseconds. The checker's tolerance (`skewMs`) is this value
 * plus `clockSkewMaxMs`, the largest error that the cluster accepts in a leader's clock.
 */
const SMALL_ERRORS_MS = 1_000;
/** Largest error of the time at which a key expires while no clock jumps, in milliseconds. */
const EXPIRY_ERROR_MS = 250;

export interface RunOptions extends Partial<Omit<SimClusterOptions, 'nodes'>> {
  readonly onLine?: (line: string) => void;
  /** Called once all nodes are ready, before the first fault. Tests use it to plant a defect. */
  readonly beforeFaults?: (cluster: SimCluster) => void;
}

const SMALL_MEMORY_BYTES = 128 * 1024;
const FEW_ENDED_JOBS = 20;

/**
 * Runs one simulated cluster: load with faults, then a phase without faults in which all accepted work must end on every node.
 * Invariants inside the nodes are checked during the run, the history of clients and workers afterwards. `checkComeBack` and
 * `checkLiveness` come last.
 */
export async function runPlan(plan: SimPlan, options: RunOptions = {}): Promise<RunReport> {
  const { onLine, beforeFaults, ...clusterOptions } = options;
  const world = new World(plan.seed, onLine ?? null);
  // Some runs keep so little log that a node needs a snapshot from another one after a short absence.
  const logBytes = world.random.pick([256, 1024, 8192]) * 1024;
  // The scenarios of the loads need their ended jobs.
  const evicts = plan.seed % 4 === 0 && plan.loads.length === 0;
  const settings: Partial<Settings> = {
    // A job with unlimited attempts must get several of them within `LIVENESS_MS`.
    maxBackoffMs: 20_000,
    retentionMs: 86_400_000,
    retainedJobsMax: evicts ? FEW_ENDED_JOBS : 1_000_000,
    ...options.settings,
  };
  const cluster = new SimCluster(world, {
    snapshotLogBytes: logBytes,
    keepLogBytes: logBytes >> 3,
    logMemoryBytes: logBytes >> 7,
    // Every sixth run has memory for only a few pages of jobs.
    ...(plan.seed % 6 === 0 ? { jobsMemoryBytes: SMALL_MEMORY_BYTES } : {}),
    diskReserveBytes: 64 * 1024,
    newestLevel: plan.level ?? 0,
    isScaled: plan.faults.includes('resize') && plan.seed % 4 === 0,
    ...plan.log,
    ...clusterOptions,
    nodes: plan.nodes,
    settings,
  });
  const coverage = new Coverage();
  const coverageRecorder = new CoverageRecorder(cluster, coverage);
  const invariants = new InvariantChecker(cluster, coverage);
  const deadNodes = new DeadNodes(cluster, invariants);
  const healthyNodes = new HealthyNodes(cluster, invariants);
  const faultContext = new FaultContext(cluster, coverage, coverageRecorder);
  faultContext.onUnexpectedFatal = (node, error) =>
    invariants.report('stopped', `${node.name} stopped after a fatal error: ${error.message}`);
  cluster.onApplied = (node) => invariants.checkApplied(node);
  const journal = plan.loads.length > 0 ? new RunJournal(cluster, plan.loads) : null;
  const recorder = new Recorder(guaranteesOf(settings));
  const ahead = new AheadScribe((what) => {
    coverage.reached(what);
    if (what === 'jobsReturnedAhead')
      recorder.note({ type: 'interrupted', at: world.now, worker: '', node: '' });
  });
  const neighbours = new NeighbourScribe({
    evicted: (job, isFailed) => {
      coverage.reached(isFailed ? 'failedJobsEvicted' : 'resultsEvicted');
      const call = { by: `eviction ${recorder.events.length}`, node: '', begin: world.now, end: null };
      recorder.note({ type: 'delete', job, ...call, fate: 'unknown', error: '' });
    },
    shared: () => coverage.reached('slotsShared'),
    violated: (rule, text) => invariants.report(rule, text),
  });
  const workers = new WorkerScribe({
    reached: (state) => coverage.reached(state),
    violated: (rule, text) => invariants.report(rule, text),
  });
  const watchEffects = keepJournal(cluster, [ahead, neighbours, workers], () => {});
  world.afterEvent = () => {
    watchEffects();
    journal?.watchNodes();
    invariants.watchNodes();
    coverageRecorder.observeLeader(cluster.leader);
    deadNodes.check();
    healthyNodes.check();
    faultContext.checkConditions();
  };
  const accessFaults = ACCESS_FAULTS.filter((kind) => plan.faults.includes(kind));
  for (const node of cluster.nodes) node.checksCallers = accessFaults.length > 0;
  if (plan.faults.includes('upgrade')) installOldPrograms(cluster, plan.loads.length > 0);
  for (const node of cluster.nodes) node.boot();
  if (!(await world.run(FORMATION_MS, () => cluster.allReady())))
    invariants.report('liveness', `the cluster did not form within ${FORMATION_MS} virtual ms`);

  const workload = new Workload(cluster, recorder, {
    ...plan,
    scheduleScribe: journal?.scheduleScribe,
    setScribe: journal?.setScribe,
    relationScribe: journal?.relationScribe,
    endScribe: journal?.endScribe,
  });
  const access = accessFaults.length > 0 ? await workload.enableAccess() : null;
  workload.start();
  beforeFaults?.(cluster);
  const faults = new FaultScheduler(faultContext, plan, workload.firstClient);
  faults.start();
  const resizer = plan.faults.includes('resize') ? new Resizer(faultContext, invariants) : null;
  resizer?.start();
  if (plan.loads.includes('cron')) startCalendarFaults(faultContext, plan);
  if (access !== null) new AccessFaults(faultContext, access).start(accessFaults);
  const isEnough = (): boolean => workload.operations >= plan.operations;
  await world.run(world.now + plan.chaosMs, () => false);
  await world.run(world.now + EXTENSION_MS, isEnough);
  faults.stop();
  if (plan.faults.includes('sick')) {
    for (const text of await checkSickMinority(faultContext)) invariants.report('sick-minority', text);
  }
  const absence = new Absence(faultContext);
  if (plan.faults.includes('silent-node')) await absence.begin();
  if (!(await world.run(world.now + LIVENESS_MS, isEnough)))
    invariants.report('liveness', `only ${workload.operations} of ${plan.operations} operations were made`);
  workload.quiesce();

  const waitForEnd = async (): Promise<boolean> => {
    const deadline = world.now + LIVENESS_MS;
    let reason: string | null;
    do {
      await world.run(world.now + CHECK_MS, () => false);
      reason = resizer?.unfinished ?? whyNotAtRest(cluster) ?? workload.unfinished();
    } while (reason !== null && world.now < deadline);
    if (reason !== null)
      invariants.report(
        'liveness',
        `accepted work did not end within ${LIVENESS_MS} virtual ms${absence.suffix}: ${reason}`,
      );
    return reason === null;
  };
  // If `absence` keeps a node down, the first wait is without that node and the second wait with all nodes. If work
  // does not end in the first wait, the node stays down, because its return could hide the error.
  if ((await waitForEnd()) && absence.end()) await waitForEnd();
  workload.observe();
  const reported = workload.checkReports();
  workload.stop();
  await checkAtRest(cluster, invariants);

  // A node judges the expiry of a key by its own clock, even if that clock is far off.
  const accessHistory = await access?.finish(plan.faults.includes('clock-jump') ? Infinity : EXPIRY_ERROR_MS);
  const history = recorder.history();
  for (const text of workload.errors) invariants.report('workload', `the workload itself failed: ${text}`);
  const observed = workload.violations.map(
    (text): SimViolation => ({ foundIn: 'history', rule: 'seen', text }),
  );
  const examined = examine(history);
  coverage.reached('jobsUndecided', examined.undecided.length);
  const checked = [...examined.violations, ...(accessHistory ? checkAccess(accessHistory) : [])].map(
    ({ rule, text }): SimViolation => ({ foundIn: 'history', rule, text }),
  );
  for (const text of cluster.diverged) invariants.report('replicas-differ', text);
  journal?.countStates(coverage);
  coverage.reached('jobsChangedInBulk', workload.changedInBulk);
  coverage.reached('failuresAcknowledged', workload.failuresAcknowledged);
  coverage.reached('endsRead', workload.feeds?.endsRead ?? 0);
  coverage.reached('failuresHandled', workload.feeds?.failuresHandled ?? 0);
  coverage.reached('erasuresChecked', workload.erasuresChecked);
  coverage.reached('importsChecked', workload.importsChecked);
  coverage.reached('jobsWithStacks', reported.withStacks);
  coverage.reached('jobsWithLogs', reported.withLogs);
  coverage.reached('framesLost', cluster.network.lost);
  coverage.reached('connectionsLost', cluster.network.brokenConnections);
  coverage.reached('unsyncedBytesLost', cluster.unsyncedBytesLost);
  for (const { disk } of cluster.machines) {
    for (const [folder, reads] of disk.synchronousReads) {
      coverage.reached(folder.endsWith('/spill') ? 'spilledJobReads' : 'logReads', reads);
    }
  }
  for (const event of history.events) {
    if (event.type === 'lease-lost') coverage.reached('leasesLost');
    if (event.type === 'read' && event.consistency === 'linearizable' && event.fate === 'done')
      coverage.reached('linearizableReads');
    if (event.type === 'lease' && event.checkpoint) coverage.reached('attemptsFromCheckpoints');
    if (event.type === 'checkpoint' && event.error === 'LEASE_LOST') coverage.reached('checkpointsRefused');
    if (!('fate' in event) || event.fate !== 'done') continue;
    if (event.type === 'checkpoint') coverage.reached('checkpointsStored');
    if (event.type === 'settle' && event.outcome === 'snooze') coverage.reached('snoozes');
    if (event.type === 'update') coverage.reached('jobUpdates');
    if (event.type === 'defaults') coverage.reached('defaultsChanges');
  }
  const violations = [...observed, ...checked, ...(journal?.check(workload) ?? [])];
  if (violations.length + invariants.violations.length === 0) {
    const text = await checkComeBack(cluster);
    if (text !== null) invariants.report('come-back', text);
    else await checkLiveness(faultContext, invariants, plan.faults);
    for (const text of cluster.diverged) invariants.report('replicas-differ', text);
  }
  return {
    plan,
    traceHash: world.traceHash,
    violations: [...violations, ...invariants.violations],
    faults: coverage.faults(),
    states: coverage.states(),
    operations: workload.operations,
    acknowledged: workload.acknowledged,
    virtualMs: world.now,
    events: world.events,
    history,
  };
}

function guaranteesOf(changes: Partial<Settings>): Guarantees {
  const settings = { ...DEFAULT_SETTINGS, ...changes };
  return {
    skewMs: DEFAULT_TIMINGS.clockSkewMaxMs + SMALL_ERRORS_MS,
    maxAttempts: settings.maxAttempts,
    retentionMs: settings.retentionMs,
    failedRetentionMs: settings.failedRetentionMs,
    dedupeWindowMs: settings.dedupeWindowMs,
    // No time limit is needed: the workload records an interruption wherever a lease did not reach its worker.
    unseenLeaseMs: Number.POSITIVE_INFINITY,
  };
}
