import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { BlobRef, Outcome } from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import { marker, markersIn } from '../../checker/markers.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';

const USER = 'operator';
const namespace = 'private';
const RETRY = {
  maxAttempts: 2,
  initialBackoffMs: 1,
  maxBackoffMs: 1,
  multiplierPermille: 1_000,
  jitterPermille: 0,
};
/** One for each way in which a snapshot stores a body. */
const SIZES = [0, 3_000, 12_000];

/**
 * Puts a marker into each field of its jobs and into their children, deletes most of them, and requests erasures. Whenever a node reports an erasure, no file
 * on its disk may have a marker of a job that was deleted before the request, not even after a power loss.
 */
export class ErasingUser {
  /** Number of the erasures that were checked and had deleted jobs to erase. */
  checked = 0;
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  readonly #numbers = new Map<string, number>();
  /** For each marker of deleted content, or each number of a deleted job: the log index of the deletion. */
  readonly #deleted = new Map<string | number, number>();
  /** Jobs with an unanswered call, whose content can still arrive later. */
  readonly #uncertain = new Set<number>();
  /** Groups of children that may be open. */
  readonly #open = new Set<string>();
  readonly #seen = new Map<SimNode, number>();
  #lastRequest = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  /** A payload file without a job stays for longer than a run lasts. */
  unfinished(): string | null {
    for (const { name, node } of this.#context.cluster.running) {
      const { erasedIndex = Infinity, erasureObstacle = '' } = node?.engine?.status ?? {};
      if (erasedIndex < this.#lastRequest && !erasureObstacle.includes('payload files'))
        return `${name} has not carried out the erasure ${this.#lastRequest}: ${erasureObstacle}`;
    }
    return null;
  }

  async run(): Promise<void> {
    const context = this.#context;
    context.runInBackground(USER, this.#submitAndErase());
    const functions = [{ name: 'erased', concurrency: 0, runTimeoutMs: 0, steps: true as const }];
    const poll = {
      namespace,
      worker: namespace,
      functions,
      maxJobs: 8,
      bytesMax: 1 << 20,
      waitMs: 200,
      durationMs: 2_000,
    };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 100));
      for (const node of context.cluster.machines) this.#check(node);
      if (context.isOutage) continue;
      if (context.phase === 'finishing') for (const id of this.#open) await this.#close(id);
      const leases = await this.#call(-1, (node, call) =>
        node.leaseJobs({ ...poll, requestId: `erased.${number}` }, call),
      );
      for (const lease of leases ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
    }
  }

  async #submitAndErase(): Promise<void> {
    const context = this.#context;
    const usesBlobs = this.#random.chance(300);
    for (let number = 0; context.phase === 'active'; number++) {
      await context.world.sleep(this.#random.between(1, 300));
      if (context.isOutage) continue;
      context.runInBackground(USER, this.#submit(number, usesBlobs && this.#random.chance(100)));
      if (!this.#random.chance(60)) continue;
      const request = await this.#call(-1, (node, call) => node.change('requestErasure', {}, call));
      this.#lastRequest = request?.value ?? this.#lastRequest;
    }
  }

  async #submit(number: number, isBlob: boolean): Promise<void> {
    const template = this.#specs.template();
    const { id } = template;
    const spec = {
      ...template,
      function: 'erased',
      payload: isBlob ? NO_BYTES : this.#body(number, 'first'),
      key: marker(number, 'key'),
      uniqueKey: marker(number, 'unique'),
      metadata: [['customer', marker(number, 'metadata')] as const],
      retry: RETRY,
      retentionMs: 3_600_000,
      runTimeoutMs: 0,
      delayMs: 300,
    };
    this.#numbers.set(id, number);
    await this.#call(number, async (node, call) => {
      let payloadBlob: BlobRef | null = null;
      if (isBlob) {
        const writer = await node.createBlob(-1, call);
        await writer.write(this.#body(number, 'file'));
        payloadBlob = await writer.finish();
      }
      return node.submit(namespace, [{ ...spec, payloadBlob }], { ...call, allOrNothing: false });
    });
    const signal = {
      namespace,
      id,
      fn: '',
      uniqueKey: '',
      name: 'note',
      value: Buffer.from(marker(number, 'signal')),
    };
    const payload = { value: this.#body(number, 'payload'), contentType: undefined };
    const update = {
      namespace,
      id,
      ifRevision: 0,
      priority: undefined,
      delayMs: undefined,
      runAtWall: undefined,
      payload,
    };
    const updated = isBlob
      ? null
      : await this.#call(number, (node, call) => node.change('updatePayload', update, call));
    if (updated) this.#deleted.set(marker(number, 'first'), updated.revision);
    await this.#call(number, (node, call) => node.change('signalJob', signal, call));
  }

  async #work({ token, job: { id }, attempt }: Assignment): Promise<void> {
    const number = this.#numbers.get(id)!;
    const text = (field: string): Buffer => Buffer.from(marker(number, field));
    const step = {
      kind: 'run' as const,
      name: 'step',
      value: text('step'),
      durationMs: 0,
      signals: null,
      error: null,
    };
    const checkpoint = { token, number: 1, contentType: '', value: text('checkpoint') };
    await this.#call(number, (node, call) =>
      node.change('appendLog', { token, offset: 0, text: text('log') }, call),
    );
    await this.#call(number, (node, call) => node.change('saveCheckpoint', checkpoint, call));
    await this.#call(number, (node, call) => node.change('recordStep', { token, round: 0, step }, call));
    const hasChild = number % 3 === 0 && this.#context.hasLevel(SINCE.ancestorKeys);
    if (hasChild && attempt === 2) await this.#callChild(number, id, token);
    const base = { seq: 0, token, dataCount: 0 };
    const error = {
      code: 'E',
      message: marker(number, 'error'),
      details: text('details'),
      stack: text('stack'),
    };
    const outcome: Outcome =
      attempt === 1 || this.#random.chance(300)
        ? { ...base, kind: 'fail', error, retryable: true, retryAfterMs: 0 }
        : {
            ...base,
            kind: 'complete',
            result: this.#body(number, 'result'),
            resultBlob: null,
            resultContentType: '',
          };
    await this.#call(number, (node, call) => node.settle(namespace, id, outcome, call));
    if (attempt === 1 || this.#random.chance(400)) return;
    // The job should first get into a snapshot or a spill file.
    await this.#context.world.sleep(this.#random.between(0, 8_000));
    if (this.#context.phase !== 'active') return;
    const deleted = await this.#call(-1, (node, call) => node.change('deleteJob', { namespace, id }, call));
    if (!deleted) return;
    const revision = hasChild ? await this.#deleteChildren(number) : 0;
    if (revision !== null) this.#deleted.set(number, Math.max(deleted.revision, revision));
  }

  /** The child has no key, and expires at once. */
  async #callChild(number: number, id: string, token: number): Promise<void> {
    const groupId = `${id}/child`;
    const step = {
      kind: 'call' as const,
      name: 'child',
      value: NO_BYTES,
      durationMs: 0,
      signals: null,
      error: null,
    };
    this.#open.add(groupId);
    await this.#call(number, (node, call) => node.change('recordStep', { token, round: 0, step }, call));
    const spec = {
      ...this.#specs.template(),
      function: 'child',
      payload: this.#body(number, 'child'),
      startDeadlineWall: 1,
      relations: { groupId, after: [], unique: null, readable: null, writable: null },
    };
    // A rejected job would be in the log too.
    const results = await this.#call(number, (node, call) =>
      node.submit(namespace, [spec], { ...call, allOrNothing: false }),
    );
    if (results?.[0]?.error) this.#uncertain.add(number);
    await this.#close(groupId);
  }

  async #close(id: string): Promise<void> {
    const request = { namespace, id, reach: null };
    if (await this.#call(-1, (node, call) => node.change('closeGroup', request, call))) this.#open.delete(id);
  }

  /** Returns the log index of the deletion, or null if it may be incomplete. */
  async #deleteChildren(number: number): Promise<number | null> {
    const key = marker(number, 'key');
    const filter = {
      namespace,
      function: '',
      states: ['expired' as const],
      uniqueKey: '',
      key,
      withDescendants: true,
    };
    const request = { action: 'delete' as const, filter, reason: '', graceMs: 0, dryRun: false, asOf: null };
    const step = await this.#call(-1, (node, call) => node.changeJobs({ ...request, position: null }, call));
    return step?.isDone && step.skipped === 0 ? step.revision : null;
  }

  #check(machine: SimNode): void {
    const index = machine.node?.engine?.status.erasedIndex ?? 0;
    if (index === 0 || index === this.#seen.get(machine)) return;
    this.#seen.set(machine, index);
    const isErased = (what: string | number): boolean => (this.#deleted.get(what) ?? index) < index;
    if ([...this.#deleted.keys()].some(isErased)) this.checked++;
    const crashed = machine.disk.copy();
    crashed.crash({ random: this.#random });
    for (const disk of [machine.disk, crashed])
      for (const path of disk.paths().filter((one) => !/\/(damaged|removed)-/.test(one)))
        for (const [text, number] of markersIn(disk.contentOf(path))) {
          if (this.#uncertain.has(number) || !(isErased(number) || isErased(text))) continue;
          const when = disk === crashed ? 'after a power loss' : 'now';
          this.#context.violations.push(
            `${machine.name} has reported the erasure ${index}, but ${path} has ${text} ${when}`,
          );
          return;
        }
  }

  #body(number: number, field: string): Buffer {
    return Buffer.from(marker(number, field) + '-'.repeat(this.#random.pick(SIZES)));
  }

  /** Returns null unless the call has succeeded. `number` is that of the job whose content it carries. */
  async #call<T>(number: number, work: (node: NodeApi, call: CallOptions) => Promise<T>): Promise<T | null> {
    const reply = await this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
    // A rejected call can be in the log too, and after the deletion.
    if (reply?.fate !== 'done') this.#uncertain.add(number);
    return reply?.value ?? null;
  }
}
