import { ByteReader, MalformedBytesError } from '../../shared/base/bytes.js';
import { invariant } from '../../shared/base/invariant.js';
import * as access from './commands/access.js';
import * as backups from './commands/backups.js';
import * as changeJobs from './commands/change-jobs.js';
import * as cluster from './commands/cluster.js';
import type { CommandKind } from './commands/declare.js';
import * as drains from './commands/drains.js';
import * as erasure from './commands/erasure.js';
import * as flow from './commands/flow.js';
import { followUp } from './commands/follow-up.js';
import * as groups from './commands/groups.js';
import * as jobs from './commands/jobs.js';
import * as leases from './commands/leases.js';
import * as room from './commands/make-room.js';
import * as messages from './commands/messages.js';
import * as moveJobs from './commands/move-jobs.js';
import { outcomes } from './commands/outcomes.js';
import * as pauses from './commands/pauses.js';
import * as queues from './commands/queues.js';
import * as quotas from './commands/quotas.js';
import * as reports from './commands/reports.js';
import * as scheduleAct from './commands/schedule-act.js';
import * as scheduleApply from './commands/schedule-apply.js';
import * as scheduleCreate from './commands/schedule-create.js';
import * as scheduleDelete from './commands/schedule-delete.js';
import * as scheduleSet from './commands/schedule-set.js';
import * as scheduleWithin from './commands/schedule-within.js';
import * as sessions from './commands/sessions.js';
import * as setUps from './commands/set-ups.js';
import * as sharedLimits from './commands/shared-limits.js';
import * as steps from './commands/steps.js';
import { submit } from './commands/submit.js';
import { submitAll } from './commands/submit-all.js';
import * as updateJob from './commands/update-job.js';
import * as zone from './commands/zone.js';
import {
  BATCH_NODE_UP,
  ENTRY_VERSION,
  JOB_COMMAND,
  NODE_UP,
  readBatchKind,
  UnknownCommandError,
} from './encoding/codec.js';
import { readCount } from './encoding/format.js';
import { settle } from './groups/settle.js';
import { matchAll } from './matching/match.js';
import { recordStep } from './old/record-step.js';
import { recreateNode } from './snapshot/repair.js';
import type { State } from './state.js';
import { runSweeps } from './sweeps/sweeps.js';
import { fireDue } from './timers.js';
import type { Effects } from './types.js';

/** One log entry takes at most `sweepSteps` times this number of waiting jobs from the queues and assigns them. */
const ASSIGNMENTS_PER_STEP = 5;

/** The files that declare commands. */
const FILES = [
  access,
  backups,
  erasure,
  changeJobs,
  cluster,
  drains,
  flow,
  sharedLimits,
  steps,
  { recordStep },
  groups,
  jobs,
  leases,
  messages,
  moveJobs,
  room,
  pauses,
  queues,
  quotas,
  reports,
  scheduleAct,
  scheduleApply,
  scheduleCreate,
  scheduleDelete,
  scheduleSet,
  scheduleWithin,
  sessions,
  setUps,
  updateJob,
  zone,
];

/** The function that reads and applies each command, by its number. */
export const COMMANDS = byNumber([
  { number: JOB_COMMAND.submit, readAndApply: submit },
  { number: JOB_COMMAND.submitAll, readAndApply: submitAll },
  { number: JOB_COMMAND.outcomes, readAndApply: outcomes },
  ...FILES.flatMap((file) => Object.values(file)).filter(
    (one): one is CommandKind => 'readAndApply' in Object(one),
  ),
]);

function byNumber(kinds: readonly CommandKind[]): readonly (CommandKind['readAndApply'] | undefined)[] {
  const table: CommandKind['readAndApply'][] = [];
  for (const { number, readAndApply } of kinds) {
    invariant(table[number] === undefined, 'each command has a number of its own', { number });
    table[number] = readAndApply;
  }
  return table;
}

/**
 * Applies one entry: advances the clocks, fires due timers, continues the sweeps, applies the batches, then continues the sweeps
 * again if `State.stepsLeft` allows it.
 */
export function applyEntry(state: State, index: number, entry: Uint8Array, effects: Effects): void {
  const reader = new ByteReader(entry);
  const version = reader.u8();
  if (version !== ENTRY_VERSION) throw new UnknownCommandError('entry version', version);
  advanceTo(state, index);
  state.effects = effects;
  state.elapsedUs = Math.max(state.elapsedUs, stamp(reader));
  state.wall = Math.max(state.wall, stamp(reader));
  if (state.restoredWall === Number.POSITIVE_INFINITY) state.restoredWall = state.wall;
  state.stepsLeft = state.settings.sweepSteps;
  state.assignmentsLeft = state.settings.sweepSteps * ASSIGNMENTS_PER_STEP;
  state.sleepingPages.packQuiet(state.elapsedUs);
  fireDue(state);
  runSweeps(state);
  followUp(state);
  for (let left = reader.u32(); left > 0; left--) {
    const length = reader.u32();
    const at = reader.position;
    if (length > reader.left) throw new MalformedBytesError('a batch is longer than its entry');
    applyBatch(state, new ByteReader(entry, at, at + length));
    reader.raw(length);
  }
  if (reader.left > 0) throw new MalformedBytesError(`${reader.left} bytes after the last batch`);
  runSweeps(state);
  followUp(state);
}

/** Advances the state to an entry of the log. */
export function advanceTo(state: State, index: number): void {
  invariant(index > state.index, 'entries are applied in order', { index, applied: state.index });
  state.pages.begin(index, state.meta);
}

function stamp(reader: ByteReader): number {
  const value = reader.f64();
  if (!Number.isFinite(value) || value < 0) throw new MalformedBytesError(`invalid timestamp ${value}`);
  return value;
}

function applyBatch(state: State, reader: ByteReader): void {
  const kind = readBatchKind(reader);
  const incarnation = readCount(reader);
  const number = readCount(reader);
  const count = reader.u32();
  if (kind === BATCH_NODE_UP) {
    cluster.nodeUp(state, NODE_UP.read(reader));
    return;
  }
  const node = state.nodes.live(incarnation) ?? recreateNode(state, incarnation, number);
  if (node === null || number !== node.lastBatch + 1) {
    state.effects.batchSkipped(incarnation, number, node === null ? 0 : node.lastBatch + 1);
    return;
  }
  state.pages.touch(state.nodes);
  node.lastBatch = number;
  state.origin = node;
  state.position = 0;
  state.wantsAnswers = state.effects.batchStart(incarnation, number);
  for (let left = count; left > 0; left--) {
    const commandNumber = reader.u8();
    const command = COMMANDS[commandNumber];
    if (command === undefined) throw new UnknownCommandError('command', commandNumber);
    command(state, reader);
    // An actor applies only to the next command of its batch.
    if (commandNumber !== access.actor.number || left === 1) state.auditedCall = null;
    settle(state);
    matchAll(state);
    followUp(state);
  }
  if (reader.left > 0) throw new MalformedBytesError(`${reader.left} bytes after the last command`);
  state.effects.batchEnd(incarnation, number);
}
