import type { CallOptions, NodeApi, SubmitResult } from '../../../src/cluster/node/index.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import {
  type After,
  ENDLESS_RETRY,
  type GroupOptions,
  type JobSpec,
  ON,
  type On,
  type Relations,
  type Unique,
} from '../../../src/cluster/state/types.js';
import { type RelationScribe, uniqueKeyOf } from '../journal/relation-scribe.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type Reply, type WorkloadContext } from './context.js';
import { PAUSED_KEY } from './keys.js';
import { RELATED, RELATION_USER, type RelationWorker } from './relation-worker.js';
import { SpecSource } from './specs.js';

const { namespace } = RELATED;
/** Longest time between the starts of two scenarios, in milliseconds. */
const SCENARIO_MS = 3_000;
const NO_RULE: Unique = { waiting: false, replace: false, maxDelayMs: 0, windowMs: 0, fromEnd: false };
/** Refusals that a repetition would get again. */
const FINAL: readonly string[] = ['WRONG_STATE', 'NOT_FOUND'];

type Work<T> = (node: NodeApi, call: CallOptions) => Promise<T>;

/** Plays scenarios of applications that use debounce, windows, groups and workflows. It repeats each call until it has a reply. */
export class RelationClient {
  /** By unique key: the payload of the last acknowledged edit. */
  readonly lastEdits = new Map<string, string>();
  readonly #context: WorkloadContext;
  readonly #scribe: RelationScribe;
  readonly #worker: RelationWorker;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  #playing = 0;
  #names = 0;

  constructor(context: WorkloadContext, scribe: RelationScribe, worker: RelationWorker) {
    this.#context = context;
    this.#scribe = scribe;
    this.#worker = worker;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'related');
  }

  get isDone(): boolean {
    return this.#playing === 0;
  }

  async run(): Promise<void> {
    const context = this.#context;
    const scenarios = [
      this.#edits,
      this.#edits,
      this.#throttle,
      this.#batch,
      this.#batch,
      this.#workflow,
      this.#saga,
    ];
    while (context.phase === 'active') {
      const scenario = this.#random.pick(scenarios);
      this.#playing++;
      context.runInBackground(
        RELATION_USER,
        scenario.call(this).then(() => this.#playing--),
      );
      await this.#pause(SCENARIO_MS);
    }
  }

  /** Edits one document several times, with or without a debounce. Its jobs never fail for good. */
  async #edits(): Promise<void> {
    const random = this.#random;
    const delayMs = random.pick([0, 0, 200]);
    const unique = { ...NO_RULE, waiting: true, replace: true, maxDelayMs: delayMs * random.pick([0, 2]) };
    const fields = { function: RELATED.edit, uniqueKey: this.#name(), delayMs, retry: ENDLESS_RETRY };
    for (let left = random.between(2, 6); left > 0; left--) {
      const spec = this.#spec({ unique }, { ...fields, retentionMs: random.pick([-1, 0]) });
      await this.#submit([spec]);
      this.lastEdits.set(uniqueKeyOf(spec), Buffer.from(spec.payload).toString());
      await this.#pause(400);
    }
  }

  /** Submits for one key within its window and after it. The window must outlast the records of the jobs. */
  async #throttle(): Promise<void> {
    const random = this.#random;
    const unique = { ...NO_RULE, windowMs: random.pick([500, 3_000, 10_000]), fromEnd: random.chance(400) };
    const fields = { uniqueKey: this.#name(), retentionMs: random.pick([-1, 0]) };
    for (let left = 5; left > 0 && this.#context.phase === 'active'; left--) {
      await this.#submit([this.#spec({ unique }, fields)]);
      await this.#pause(unique.windowMs / 2);
    }
  }

  /** A group with callbacks, a guest and a nested group. The client may cancel it, or die before it closes it. */
  async #batch(): Promise<void> {
    const random = this.#random;
    const id = await this.#create('', { failFast: random.chance(300), keep: random.chance(300) });
    const callbacks = ON.map((on) => this.#spec({ after: [{ isGroup: true, id, on }] }));
    await this.#submit(callbacks);
    const members: string[] = [];
    if (random.chance(500)) {
      const uniqueKey = this.#name();
      const guest = this.#spec({}, { uniqueKey, delayMs: random.pick([0, 2_000]) });
      members.push(guest.id);
      await this.#submit([guest, this.#spec({ groupId: id }, { uniqueKey })]);
    }
    for (const isNested of [false, random.chance(600)]) {
      const groupId = isNested ? await this.#create(id, { failFast: random.chance(300) }) : id;
      const specs = Array.from({ length: random.between(1, 3) }, () =>
        this.#spec({ groupId }, { retentionMs: random.pick([-1, 0]), key: random.pick(['', PAUSED_KEY]) }),
      );
      members.push(...specs.map((spec) => spec.id));
      await this.#submit(specs);
      await this.#pause(600);
      if (isNested) await this.#change('closeGroup', groupId);
    }
    if (random.chance(120)) return;
    await this.#change(random.chance(150) ? 'cancelGroup' : 'closeGroup', id);
    await this.#retry(members);
    // A client that has crashed begins again.
    if (random.chance(400)) await this.#submit(callbacks);
  }

  /** One step, parts after it in a nested group, a merge of their results, and a compensation. A failed step is retried. */
  async #workflow(): Promise<void> {
    const groupId = await this.#create('', { keep: true, failFast: this.#random.chance(300) });
    const load = this.#spec({ groupId });
    await this.#submit([load]);
    const inner = await this.#create(groupId, {});
    const after: After[] = [{ isGroup: false, id: load.id, on: 'succeeded' }];
    const parts = Array.from({ length: 3 }, () => this.#spec({ groupId: inner, after }));
    const afterParts = (on: On): JobSpec =>
      this.#spec({ groupId, after: [{ isGroup: true, id: inner, on }] });
    const merge = afterParts('succeeded');
    this.#worker.inputs.set(
      merge.id,
      parts.map(({ id }) => id),
    );
    await this.#submit([...parts, merge, afterParts('failed')], true);
    for (const id of [inner, groupId]) await this.#change('closeGroup', id);
    await this.#retry([load, ...parts].map(({ id }) => id));
  }

  /** A computed fan-out with a delayed undo and a clean-up of two steps. The client repairs it, or cancels it with clean-up. */
  async #saga(): Promise<void> {
    const random = this.#random;
    const groupId = await this.#create('', { keep: true, failFast: random.chance(300), fingerprint: 'saga' });
    const after = ({ id }: JobSpec, on: On): After[] => [{ isGroup: false, id, on }];
    const split = this.#spec({ groupId });
    await this.#submit([split]);
    const inner = await this.#create(groupId, {});
    const pages = this.#spec({ groupId: inner, after: after(split, 'each') });
    const undo = this.#spec({ groupId, after: after(split, 'undo') }, { delayMs: random.pick([0, 3_000]) });
    const clean = this.#spec({ groupId, after: [{ isGroup: true, id: inner, on: 'ended' }] });
    await this.#submit([pages, undo, clean, this.#spec({ groupId, after: after(clean, 'succeeded') })], true);
    if (this.#context.hasLevel(SINCE.undoAwaitsTurn) && random.chance(300)) {
      const ship = this.#spec({ groupId, after: after(split, 'succeeded') });
      await this.#submit([ship, this.#spec({ groupId, after: after(ship, 'undo') })], true);
      const request = { namespace, id: ship.id, reason: 'withdrawn', graceMs: 1_000 };
      await this.#call((node, call) => node.change('cancelJob', request, call));
    }
    await this.#change('closeGroup', inner);
    await this.#change(random.chance(300) ? 'windDownGroup' : 'closeGroup', groupId);
    await this.#retry([split.id, clean.id]);
    const filter = { namespace, function: '', uniqueKey: '', states: ['scheduled'] as const };
    const all = { filter, reason: '', graceMs: 0, dryRun: false, asOf: null, position: null };
    await this.#call((node, call) => node.changeJobs({ action: 'retry', ...all }, call));
  }

  async #retry(ids: readonly string[]): Promise<void> {
    await this.#pause(3_000);
    for (const id of ids) {
      if (this.#worker.failed.has(id))
        await this.#call((node, call) => node.change('retryJob', { namespace, id }, call));
    }
  }

  #name(): string {
    return `n${++this.#names}`;
  }

  #pause(maxMs: number): Promise<void> {
    return this.#context.world.sleep(this.#random.between(1, maxMs));
  }

  #spec(relations: Partial<Relations>, fields: Partial<JobSpec> = {}): JobSpec {
    const spec = this.#specs.create({
      function: RELATED.step,
      uniqueKey: '',
      runAtWall: 0,
      delayMs: 0,
      startDeadlineWall: 0,
      runTimeoutMs: 0,
      relations: { groupId: '', after: [], unique: null, readable: null, writable: null, ...relations },
      ...fields,
    });
    this.#scribe.specs.set(spec.id, spec);
    return spec;
  }

  /** Jobs for a group that was abandoned during an outage are refused, and so are those that name such a job. */
  async #submit(specs: readonly JobSpec[], allOrNothing = false): Promise<void> {
    const mustRepeat = ({ error }: SubmitResult): boolean =>
      error !== null && (specs[0]!.relations!.unique !== null || !FINAL.includes(error.code));
    await this.#repeat(
      (node, { signal }) => node.submit(namespace, specs, { allOrNothing, signal: signal! }),
      ({ value }) => value !== null && !value.some(mustRepeat),
    );
  }

  async #create(parentId: string, changes: Partial<GroupOptions>): Promise<string> {
    const id = this.#name();
    const options = {
      name: '',
      keep: false,
      failFast: false,
      idleTimeoutMs: 8_000,
      retentionMs: 0,
      ...changes,
    };
    this.#scribe.groupIds.add(id);
    if (changes.fingerprint) this.#scribe.workflowIds.add(id);
    await this.#repeat(
      (node, call) => node.change('createGroup', { namespace, id, reach: null, parentId, options }, call),
      ({ fate, error }) => fate === 'done' || (parentId !== '' && FINAL.includes(error)),
    );
    return id;
  }

  async #change(name: 'closeGroup' | 'cancelGroup' | 'windDownGroup', id: string): Promise<void> {
    if (name !== 'closeGroup') this.#scribe.doomedIds.add(id);
    await this.#repeat(
      (node, call) => node.change(name, { namespace, id, reach: null }, call),
      ({ fate, error }) => fate === 'done' || FINAL.includes(error),
    );
  }

  async #repeat<T>(work: Work<T>, isFinal: (reply: Reply<T>) => boolean): Promise<void> {
    while (this.#context.phase !== 'ended') {
      const reply = await this.#call(work);
      if (reply !== null && isFinal(reply)) return;
      await this.#pause(600);
    }
  }

  #call<T>(work: Work<T>): Promise<Reply<T> | null> {
    return this.#context.callAnyNode(RELATION_USER, this.#random, work, ignoreReply);
  }
}
