import { setTimeout as sleep } from 'node:timers/promises';
import { SINCE } from '../../../cluster/state/levels.js';
import type { Client, GearmeshError, JobFilter, JobInfo } from '../../../sdk/client/index.js';
import { printable } from '../../../shared/common/printable.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, namespaceOf, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { confirm } from '../confirm.js';
import { type CliContext, print, printNotice } from '../context.js';
import { parentOf } from '../output/children.js';
import { counted } from '../output/plural.js';
import { CHECK_INTERVAL_MS, deadlineOf, eraseBytes, NOTICE_MS } from './erase.js';

interface EraseFlags extends ClusterFlags {
  readonly key?: string;
  readonly yes?: boolean;
}

const LIVE = ['scheduled', 'queued', 'running'] as const;

const NOTES = `The command deletes the schedules with the key, and cancels its jobs. It waits until they have ended and cleaned up, and deletes them
with their descendants: the children of durable jobs, and the jobs of fan-outs. It removes the limits of the key, and then does what
"gearmesh cluster erase" does, with the same exit codes. After any other exit code than 0, repeat it. Needs the role admin.
With --json: {"jobs","schedules","erased","nodes":[{"name","erased","obstacle","set_aside"}]}.`;

export function eraseKeyCommand(context: CliContext): CliCommand {
  const erase = command(
    'erase',
    'Remove all jobs of a key, such as a customer, from the cluster and from its disks.',
  )
    .option('--key <KEY>', 'Key of the jobs. Required.')
    .option('--yes', 'Do not ask.');
  return addClusterFlags(erase, {
    timeout: 'Longest time to wait for the jobs and the nodes. Default: 20min.',
  })
    .note(NOTES)
    .example('gearmesh jobs erase --key c42 --yes', 'Erase a customer')
    .action((flags: EraseFlags) => {
      const { key } = flags;
      if (key === undefined) throw new CliError('USAGE', '--key is required', 'name the key of the jobs');
      return withClient(context, flags, async (client) => {
        const call = { signal: context.signal };
        if ((await client.cluster.get(call)).featureLevel < SINCE.ancestorKeys)
          throw new CliError(
            'CONFLICT',
            `this command needs feature level ${SINCE.ancestorKeys}`,
            'upgrade the cluster',
          );
        const place = `in the namespace ${printable(namespaceOf(context, flags))}`;
        if (!flags.yes) {
          let jobs = 0;
          for await (const _ of client.list({ key, withDescendants: true, pageSize: 1_000, ...call })) jobs++;
          await confirm(
            context,
            `erase ${counted(jobs, 'job')} ${place}, and the schedules and limits of their key`,
          );
        }
        const eraser = new KeyEraser(context, client, key, deadlineOf(flags));
        const schedules = await eraser.deleteSchedules();
        const jobs = await eraser.deleteJobs();
        await eraser.removeLimits();
        if (jobs === 0) printNotice(context, `no job ${place} has this key`);
        if (!flags.json)
          print(
            context,
            `${counted(jobs, 'job')}${schedules === 0 ? '' : ` and ${counted(schedules, 'schedule')}`} deleted`,
          );
        await eraseBytes(context, flags, client, eraser.untilMs, { jobs, schedules });
      });
    });
}

class KeyEraser {
  readonly #call: { readonly signal: AbortSignal };
  readonly #began = performance.now();
  #hasNoticed = false;

  constructor(
    private readonly context: CliContext,
    private readonly client: Client,
    private readonly key: string,
    readonly untilMs: number,
  ) {
    this.#call = { signal: context.signal };
  }

  async deleteSchedules(): Promise<number> {
    const { schedules } = this.client;
    const ids: string[] = [];
    for await (const { id, key } of schedules.list(this.#call)) if (key === this.key) ids.push(id);
    for (const id of ids) await schedules.delete(id, this.#call).catch(ignoring('NOT_FOUND'));
    return ids.length;
  }

  async deleteJobs(): Promise<number> {
    const { client, key } = this;
    const all = { key, withDescendants: true };
    for (let deleted = 0; ; ) {
      // A cancelled job stops its own children, and its clean-up may need new ones.
      await this.#end({ key });
      await this.#end(all);
      const groups = new Set<string>();
      // The id of such a group contains the name of its step.
      for await (const { groupId } of client.list({ ...all, pageSize: 1_000, ...this.#call }))
        if (parentOf(groupId) !== undefined) groups.add(groupId);
      deleted += (await client.deleteMany(all, this.#call)).changed;
      // The parent of a job with the key can be a job of others, which still owns its group.
      for (const id of groups)
        await client.groups.delete(id, this.#call).catch(ignoring('NOT_FOUND', 'WRONG_STATE'));
      const left = await this.#first(all);
      if (left === undefined) return deleted;
      await this.#wait(left);
    }
  }

  /** A key with limits of its own stays without jobs. */
  async removeLimits(): Promise<void> {
    const { queues } = this.client;
    for (const { function: fn } of await queues.list(this.#call)) {
      const found = await queues.getKey(fn, this.key, this.#call).catch(ignoring('NOT_FOUND'));
      if (found && (found.limit !== undefined || found.weight !== 1 || found.pausedUntil !== undefined))
        await queues.limitKey(fn, this.key, { limit: null, weight: 1, pauseMs: 0 }, this.#call);
    }
  }

  async #end(filter: JobFilter): Promise<void> {
    await this.client.cancelMany(filter, { reason: 'its key is being erased', ...this.#call });
    const live = { ...filter, states: LIVE };
    for (let job = await this.#first(live); job !== undefined; job = await this.#first(live))
      await this.#wait(job);
  }

  async #first(filter: JobFilter): Promise<JobInfo | undefined> {
    return (await this.client.list({ ...filter, pageSize: 1, ...this.#call }).next()).value ?? undefined;
  }

  async #wait({ id, state, groupId }: JobInfo): Promise<void> {
    const isLive = LIVE.some((one) => one === state);
    const why =
      isLive || groupId === ''
        ? `is still ${state}`
        : `is read by its unfinished parent ${groupId.slice(0, 26)}`;
    const now = performance.now();
    if (now >= this.untilMs)
      throw new CliError(
        'TIMEOUT',
        `the key is not erased: job ${id} ${why}`,
        'let that job end or cancel it, and repeat the command',
      );
    if (!this.#hasNoticed && now - this.#began >= NOTICE_MS) {
      this.#hasNoticed = true;
      printNotice(this.context, `waiting: job ${id} ${why}`);
    }
    await sleep(CHECK_INTERVAL_MS, undefined, this.#call);
  }
}

function ignoring(...reasons: string[]): (error: GearmeshError) => undefined {
  return (error) => {
    if (!reasons.includes(error.reason)) throw error;
    return undefined;
  };
}
