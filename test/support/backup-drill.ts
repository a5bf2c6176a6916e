import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { salvage } from '../../src/cluster/node/cluster/salvage.js';
import { realDisk } from '../../src/cluster/storage/index.js';
import type { Client } from '../../src/sdk/client/index.js';
import { systemClock } from '../../src/shared/base/time/system-clock.js';
import { FolderStore } from '../../src/tools/backup/folder-store.js';
import { LOG, rangeOfLog } from '../../src/tools/backup/names.js';
import type { Window } from '../../src/tools/backup/windows.js';
import { run } from '../../src/tools/cli/main.js';
import { type CommandOutcome, testContext } from '../unit/tools/cli/context.js';
import { backup, type Listed } from './backups.js';
import { RealCluster, until, WAIT_MS } from './real-cluster.js';

/** A change that took effect at some time in its window, and the ids of the jobs after it. */
interface Change extends Window {
  readonly jobs: readonly string[];
}

const covers = (windows: readonly Window[], time: number): boolean =>
  windows.some(({ from, until }) => from <= time && time <= until);

/** A real node with a store. Records the true histories of the node, and compares each restore with them. */
export class BackupDrill {
  store: string;
  /** One wall ms after each change. */
  readonly times: number[] = [];
  readonly #cluster: RealCluster;
  readonly #client: Client;
  #changes: Change[] = [{ from: 0, until: 0, jobs: [] }];
  /** The changes on the copy of the disk. */
  #copied: Change[] = [];
  /** The histories that a rollback has ended, with its wall ms. */
  readonly #ended: { readonly changes: Change[]; readonly end: number }[] = [];

  private constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    this.#client = cluster.client();
    this.store = join(cluster.directory, 'store');
    onTestFinished(() => this.#client.close().then(() => cluster.remove()));
  }

  static async start(): Promise<BackupDrill> {
    return new BackupDrill(await RealCluster.start({ nodes: 1 }));
  }

  /** Returns a wall ms between this change and the next. */
  submit(isLarge = false): Promise<number> {
    const payload = Buffer.alloc(isLarge ? 600 * 1024 : 1);
    return this.#record(async (jobs) => [...jobs, (await this.#client.submit('mail', payload)).jobId]);
  }

  purge(): Promise<number> {
    return this.#record(async (jobs) =>
      jobs.length === 0 ? [] : this.#client.queues.purge('mail').then(() => []),
    );
  }

  /** Makes the change that a random number selects. */
  change(number: number): Promise<number> {
    return number % 5 === 0 ? this.purge() : this.submit(number % 5 === 1);
  }

  /** Returns the directory of the copy. */
  async copyDisk(): Promise<string> {
    await this.#restart('', '.copy');
    this.#copied = [...this.#changes];
    return `${this.#cluster.node('n1').directory}.copy`;
  }

  async rollBack(): Promise<void> {
    this.#ended.push({ changes: this.#changes, end: Date.now() });
    await this.#restart('.copy', '');
    this.#changes = [...this.#copied];
  }

  /** Returns the exit code. Only a rollback may cause a refusal. */
  async create(): Promise<number> {
    const time = Date.now();
    const { code, err } = await backup(['create', ...this.#flags]);
    if (code === 0) assert(await this.#reaches(time));
    return this.#checked(code, err);
  }

  /** As `create`. Runs `meanwhile`, and then follows until its changes can be restored. */
  async follow(meanwhile?: (printed: () => string) => Promise<unknown>): Promise<number> {
    const stop = new AbortController();
    const { context, err } = testContext({ signal: stop.signal });
    const ended = run(['backup', 'follow', ...this.#flags, '--flush-every', '1ms'], context).finally(() =>
      stop.abort(),
    );
    try {
      await until(WAIT_MS, async () => stop.signal.aborted || err().includes('following'));
      await meanwhile?.(err);
      const time = Date.now();
      const isStored = async () =>
        (await new FolderStore(this.store).list(LOG)).some(
          ({ name }) => (rangeOfLog(name)?.until ?? 0) >= time,
        );
      await until(WAIT_MS, async () => stop.signal.aborted || ((await isStored()) && this.#reaches(time)));
    } finally {
      stop.abort();
    }
    return this.#checked(await ended, err());
  }

  /** Returns the wall ms of the copy of the log, as the metric shows it. */
  async recorded(): Promise<number> {
    const text = await (await fetch(`http://${this.#cluster.node('n1').http}/metrics`)).text();
    return 1000 * Number(/^gearmesh_last_log_backup_timestamp_seconds (.+)/m.exec(text)![1]);
  }

  async list(): Promise<{ code: number; bases: number; windows: Window[]; lost: Window[] }> {
    const { code, out, err } = await backup(['list', this.store, '--json']);
    assert(out !== '' || code === 3, err);
    const { bases = [], windows = [], lost = [] } = JSON.parse(out || '{}');
    const parsed = (all: Listed['windows']) =>
      all.map(({ from, until }) => ({ from: Date.parse(from), until: Date.parse(until) }));
    return { code, bases: bases.length, windows: parsed(windows), lost: parsed(lost) };
  }

  /** Restores the ends of each listed window and each change. Exactly the listed times must succeed. Returns their number. */
  async restoreAll(): Promise<number> {
    const { windows } = await this.list();
    const times = [...new Set([...this.times, ...windows.flatMap(({ from, until }) => [from, until])])];
    for (const time of times) {
      const { code, err } = await this.restore(time);
      assert(
        (covers(windows, time) ? [0] : [1, 3]).includes(code),
        `${code} for ${time} of ${JSON.stringify(windows)}: ${err}`,
      );
    }
    await this.restore();
    return times.filter((time) => covers(windows, time)).length;
  }

  /** Throws if the command succeeds with jobs that no history had at the restored time. */
  async restore(time?: number): Promise<CommandOutcome> {
    const folder = join(this.#cluster.directory, 'restored');
    rmSync(folder, { recursive: true, force: true });
    const toTime = time === undefined ? [] : ['--to-time', new Date(time).toISOString()];
    const outcome = await backup([
      'restore',
      this.store,
      ...toTime,
      '--data-dir',
      folder,
      '--id',
      'n1',
      '--json',
    ]);
    if (outcome.code !== 0) return outcome;
    const restored = JSON.parse(outcome.out) as { cluster: string; time: string };
    const salvaged = await salvage(
      { disk: realDisk(), clock: systemClock, jobsMemoryBytes: 2 ** 26, clusterName: restored.cluster },
      {
        wal: `${folder}/wal`,
        snapshots: `${folder}/snapshots`,
        blobs: `${folder}/blobs`,
        spill: `${folder}/spill`,
      },
    );
    // Seqs count from 1, and each submission has a recorded time.
    const jobs = this.times.flatMap((_, at) => salvaged.core.job(at + 1)?.id ?? []);
    assert.equal(salvaged.core.counts().jobs, jobs.length);
    await salvaged.close();
    const possible = this.#statesAt(time ?? Date.parse(restored.time));
    assert(
      possible.includes(jobs.join()),
      `${restored.time}: restored [${jobs}], expected one of ${JSON.stringify(possible)}`,
    );
    return outcome;
  }

  #statesAt(time: number): string[] {
    const histories = [
      ...this.#ended.filter(({ end }) => end >= time).map(({ changes }) => changes),
      this.#changes,
    ];
    return histories
      .flatMap((changes) =>
        changes.filter(({ from }, at) => from <= time + 1 && time <= (changes[at + 1]?.until ?? time)),
      )
      .map(({ jobs }) => jobs.join());
  }

  get #flags(): string[] {
    return ['--to', this.store, '--endpoint', this.#cluster.endpoints[0]!];
  }

  async #reaches(time: number): Promise<boolean> {
    return (await this.list()).windows.some(({ until }) => until >= time);
  }

  #checked(code: number, err: string): number {
    assert(code === 0 || (code === 7 && this.#ended.length > 0), err);
    return code;
  }

  async #record(change: (jobs: readonly string[]) => Promise<readonly string[]>): Promise<number> {
    const from = Date.now();
    const jobs = await change(this.#changes.at(-1)!.jobs);
    const until = Date.now();
    this.#changes.push({ from, until, jobs });
    this.times.push(until + 1);
    await sleep(4);
    return until + 1;
  }

  /** Copies between two directories of the stopped node, which are named by their suffixes. */
  async #restart(from: string, to: string): Promise<void> {
    const node = this.#cluster.node('n1');
    await node.end('SIGKILL');
    rmSync(node.directory + to, { recursive: true, force: true });
    cpSync(node.directory + from, node.directory + to, {
      recursive: true,
      filter: (path) => !path.endsWith('/lock'),
    });
    await this.#cluster.launch();
  }
}
