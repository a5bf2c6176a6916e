import { crc32 } from 'node:zlib';
import type { Consensus, HardState, Output, RaftId } from '../../src/cluster/consensus/types.js';
import type { Core } from '../../src/cluster/state/interface.js';
import { InvariantError } from '../../src/shared/base/invariant.js';
import type { SimCluster, SimNode } from './cluster.js';
import type { Coverage } from './coverage.js';
import { watchAttachments } from './repair-invariants.js';
import type { SimViolation } from './report.js';
import { checkTables, Limits } from './tables.js';

/** Number of applied entries between two checks of the tables of a state machine. */
const CHECK_ENTRIES = 128;
/** Largest number of recorded violations. Further ones add no information. */
const VIOLATIONS_MAX = 50;
const NO_STATE: HardState = { term: 0, vote: 0, commit: 0 };

interface Write {
  readonly number: number;
  readonly hardState: HardState | null;
  /**
   * First index that the write replaces or adds. 1 for a snapshot, which replaces the whole log; 0 if the log does not change.
   */
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** State that a disk must still have after a restart. It outlives the processes that use the disk. */
interface DurableState {
  /** A copy of a disk has the same id, but promises only what it contains. */
  readonly disk: SimNode['disk'];
  hardState: HardState;
  lastIndex: number;
  /** Writes that consensus has requested and that are not yet reported as durable. */
  pending: Write[];
  /** The synced vote of each term. */
  readonly votes: Map<number, RaftId>;
}

interface NodeWatch {
  consensus: Consensus | null;
  checkedIndex: number;
  limits: Limits;
  /** Null while the node has no state machine. */
  checkAttachments: (() => void) | null;
  term: number;
  /** Elapsed time (microseconds) and wall time (milliseconds) of the state machine at the last check. */
  elapsedUs: number;
  wall: number;
}

/**
 * Checks invariants of consensus and of the state machine inside the nodes: at most one leader per term, one vote per disk
 * and term, committed entries never change, synced state survives a restart, and the tables of each state machine are
 * consistent.
 */
export class InvariantChecker {
  readonly violations: SimViolation[] = [];
  readonly #cluster: SimCluster;
  readonly #coverage: Coverage;
  /** In the order of `SimCluster.machines`. */
  readonly #watches: NodeWatch[] = [];
  readonly #leaders = new Map<number, string>();
  readonly #durableStates = new Map<RaftId, DurableState>();
  /** Maps the index of each committed entry to its term and checksum. */
  readonly #committed = new Map<
    number,
    { readonly term: number; readonly crc: number; readonly by: string }
  >();

  constructor(cluster: SimCluster, coverage: Coverage) {
    this.#cluster = cluster;
    this.#coverage = coverage;
  }

  /** Starts to watch each node that has opened its log. Call it after each event. */
  watchNodes(): void {
    const nodes = this.#cluster.machines;
    for (let i = 0; i < nodes.length; i++) {
      const consensus = nodes[i]!.node?.booted?.consensus ?? null;
      this.#watches[i] ??= {
        consensus: null,
        checkedIndex: 0,
        limits: new Limits(),
        checkAttachments: null,
        term: 0,
        elapsedUs: 0,
        wall: 0,
      };
      const watch = this.#watches[i]!;
      if (consensus === watch.consensus) continue;
      watch.consensus = consensus;
      watch.checkAttachments = null;
      if (consensus !== null) this.#watch(nodes[i]!, watch, consensus);
    }
  }

  /** Checks the state machine of a node. Call it when the node has applied entries. */
  checkApplied(node: SimNode): void {
    const core = node.node?.booted?.core;
    const watch = this.#watches[this.#cluster.machines.indexOf(node)];
    if (core === undefined || watch === undefined) return;
    const report = (rule: string, text: string): void => this.report(rule, text);
    watch.limits.check(node.name, core, report);
    this.#checkTime(node.name, watch, core);
    if (core.appliedIndex >= watch.checkedIndex && core.appliedIndex < watch.checkedIndex + CHECK_ENTRIES)
      return;
    watch.checkedIndex = core.appliedIndex;
    checkTables(node.name, core, report);
  }

  /** Checks the attachments of all nodes. Call it at the end of the run; until then, only snapshots are checked. */
  checkAttachments(): void {
    for (const watch of this.#watches) watch.checkAttachments?.();
  }

  report(rule: string, text: string): void {
    if (this.violations.length < VIOLATIONS_MAX) this.violations.push({ foundIn: 'nodes', rule, text });
  }

  /**
   * Checks that elapsed time and wall time never run backwards, and that elapsed time never exceeds the virtual time of the run.
   */
  #checkTime(name: string, watch: NodeWatch, { appliedIndex, elapsedUs, wall }: Core): void {
    const at = `at index ${appliedIndex} of ${name}`;
    if (elapsedUs < watch.elapsedUs)
      this.report('time', `elapsed time went back from ${watch.elapsedUs} µs to ${elapsedUs} µs ${at}`);
    if (wall < watch.wall) this.report('time', `wall time went back from ${watch.wall} to ${wall} ${at}`);
    const passedUs = this.#cluster.world.now * 1_000;
    if (elapsedUs > passedUs)
      this.report('time', `elapsed time is ${elapsedUs} µs, but only ${passedUs} µs have passed, ${at}`);
    watch.elapsedUs = elapsedUs;
    watch.wall = wall;
  }

  #watch(node: SimNode, watch: NodeWatch, consensus: Consensus): void {
    const status = consensus.status();
    let durable = this.#durableStates.get(status.id);
    if (durable === undefined || durable.disk !== node.disk) {
      durable = { disk: node.disk, hardState: NO_STATE, lastIndex: 0, pending: [], votes: new Map() };
      this.#durableStates.set(status.id, durable);
    }
    this.#checkStart(node.name, durable, status);
    // Writes that were pending when the last process ended may or may not be durable. Later checks start from the state that the
    // new process found on disk.
    durable.pending = [];
    durable.hardState = { term: status.term, vote: status.vote, commit: status.commit };
    durable.lastIndex = status.lastIndex;
    watch.term = status.term;
    watch.checkedIndex = 0;
    watch.limits = new Limits();
    watch.checkAttachments = watchAttachments(node.node!.booted!.core, (text) =>
      this.report('attachments', `${text} of ${node.name}`),
    );
    watch.elapsedUs = 0;
    watch.wall = 0;
    this.#watchApply(node.name, node.node!.booted!.core);
    const take = consensus.take.bind(consensus);
    const persisted = consensus.persisted.bind(consensus);
    const state = durable;
    consensus.take = () => {
      const output = take();
      if (output !== null) this.#checkOutput(node.name, status.id, watch, state, output);
      return output;
    };
    consensus.persisted = (write) => {
      this.#persisted(state, write);
      persisted(write);
    };
  }

  /** A stopping node ignores errors, so an invariant that breaks in it would not end its process. */
  #watchApply(name: string, core: Core): void {
    const apply = core.apply.bind(core);
    core.apply = (index, entry, effects) => {
      try {
        apply(index, entry, effects);
      } catch (error) {
        if (error instanceof InvariantError)
          this.report('apply', `${error.message} at index ${index} of ${name}`);
        throw error;
      }
    };
  }

  #checkStart(
    name: string,
    durable: DurableState,
    found: { term: number; vote: RaftId; commit: number; lastIndex: number },
  ): void {
    const { term, vote, commit } = durable.hardState;
    if (found.term < term)
      this.report('goes-back', `${name} started in term ${found.term}, but had synced term ${term}`);
    if (found.term === term && vote !== 0 && found.vote !== vote)
      this.report(
        'one-vote',
        `${name} started with a vote for ${found.vote} in term ${term}, but had voted for ${vote}`,
      );
    if (found.commit < commit)
      this.report('goes-back', `${name} started with commit index ${found.commit}, but had synced ${commit}`);
    let last = durable.lastIndex;
    for (const { firstIndex } of durable.pending) if (firstIndex > 0) last = Math.min(last, firstIndex - 1);
    if (found.lastIndex < last)
      this.report(
        'durable',
        `${name} started with a log up to index ${found.lastIndex}, but had synced up to ${last}`,
      );
  }

  #checkOutput(name: string, id: RaftId, watch: NodeWatch, durable: DurableState, output: Output): void {
    const { standing, hardState, entries, committed, write, snapshot } = output;
    if (standing !== null) {
      if (standing.term < watch.term)
        this.report('goes-back', `${name} went back from term ${watch.term} to ${standing.term}`);
      watch.term = standing.term;
      if (standing.role === 'leader') this.#checkLeader(`${name} (${id})`, standing.term);
    }
    if (hardState !== null) this.#checkVote(name, durable, hardState);
    if (write !== 0) {
      const firstIndex = snapshot !== null ? 1 : (entries[0]?.index ?? 0);
      const lastIndex = entries.at(-1)?.index ?? snapshot?.index ?? 0;
      const end = durable.pending.findLast((one) => one.firstIndex > 0)?.lastIndex ?? durable.lastIndex;
      if (snapshot === null && firstIndex > 0 && firstIndex <= end) this.#coverage.reached('truncations');
      durable.pending.push({ number: write, hardState, firstIndex, lastIndex });
    }
    for (const { index, term, data } of committed) {
      const crc = crc32(data as Uint8Array);
      const before = this.#committed.get(index);
      if (before === undefined) this.#committed.set(index, { term, crc, by: name });
      else if (before.term !== term || before.crc !== crc)
        this.report(
          'committed',
          `committed entry ${index} differs: term ${term}, checksum ${crc} on ${name}; term ${before.term}, checksum ${before.crc} on ${before.by}`,
        );
    }
  }

  /**
   * Checks that a disk votes at most once per term. Compares the vote with synced votes and with those whose write is
   * pending.
   */
  #checkVote(name: string, durable: DurableState, { term, vote }: HardState): void {
    if (vote === 0) return;
    const given = durable.pending.find(({ hardState }) => hardState?.term === term && hardState.vote !== 0);
    const before = given?.hardState?.vote ?? durable.votes.get(term) ?? vote;
    if (before !== vote)
      this.report('one-vote', `${name} voted for ${before} and for ${vote} in term ${term}`);
  }

  #checkLeader(leader: string, term: number): void {
    const other = this.#leaders.get(term);
    if (other === undefined) {
      this.#leaders.set(term, leader);
      this.#coverage.reached('elections');
    } else if (other !== leader) {
      this.report('one-leader', `${leader} and ${other} are both leaders of term ${term}`);
    }
  }

  #persisted(durable: DurableState, number: number): void {
    while (durable.pending.length > 0 && durable.pending[0]!.number <= number) {
      const write = durable.pending.shift()!;
      if (write.hardState !== null) {
        durable.hardState = write.hardState;
        if (write.hardState.vote !== 0) durable.votes.set(write.hardState.term, write.hardState.vote);
      }
      if (write.firstIndex > 0) durable.lastIndex = write.lastIndex;
    }
  }
}
