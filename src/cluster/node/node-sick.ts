import { GearmeshError } from '../state/errors.js';
import type { Running } from './calls/running.js';
import type { NodeOptions } from './contract/options.js';

export interface SickLeaveParts {
  readonly options: NodeOptions;
  readonly running: Running;
  /** Name of the node that should become leader; null if there is none. */
  readonly successor: () => string | null;
}

/** The error for new calls at a sick node. The clients of all releases repeat a call with this code at another node. */
export function sickError({ engine }: Running): GearmeshError {
  const message = `${engine.cluster.ownName} is sick (${engine.sickness.text}): send the call to another node`;
  return new GearmeshError('NO_LEADER', { message });
}

/** Moves the leadership, the callers and the workers of a sick node to other nodes, or ends that. Needs no disk. */
export function followSickness(parts: SickLeaveParts): void {
  const { options, running } = parts;
  const { engine, booted, polls, queues } = running;
  const { kind, rejectsCalls, text } = engine.sickness;
  booted.consensus.setElectable(kind === null);
  const rejection = rejectsCalls ? (): GearmeshError => sickError(running) : null;
  engine.proposals.interrupt(rejection);
  engine.reads.interrupt(rejection);
  options.diverts?.(rejectsCalls);
  if (!rejectsCalls) return;
  const error = sickError(running);
  engine.jobWatchers.failAll(error);
  engine.blobs.interrupt(error);
  polls.interrupt(error);
  queues.fail(error);
  const well = engine.cluster.peerNames.filter(
    (name) => engine.board.current(name)?.status.rejectsCalls === false,
  );
  const addresses = engine.cluster.grpcAddresses(well);
  if (addresses.length > 0) engine.sessions.redirect(addresses, `the node is sick: ${text}`);
  else engine.sessions.disconnectAll();
  handOver(parts);
}

function handOver({ options, running: { engine, booted }, successor }: SickLeaveParts): void {
  const target = successor();
  if (target !== null) engine.transferTo(target);
  // A transfer waits until its target has the whole log, which a bad link can prevent.
  options.clock.setTimer(options.timings.electionTimeoutMs, () => {
    if (!engine.sickness.rejectsCalls) return;
    booted.consensus.stepDown();
    engine.scheduleTurn();
  });
}
