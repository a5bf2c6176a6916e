import type { Core } from '../../src/cluster/state/interface.js';
import { errorSignature, exactSignature } from '../../src/cluster/state/jobs/error-signature.js';
import { attachmentsOf } from '../../src/cluster/state/jobs/extras.js';
import type { JobPage } from '../../src/cluster/state/jobs/page.js';
import { readJobPage } from '../../src/cluster/state/jobs/read-page.js';
import type { BodyStore } from '../../src/cluster/state/stores.js';
import { ByteReader, ByteWriter } from '../../src/shared/base/bytes.js';

const ALL = { pageSize: Number.POSITIVE_INFINITY, after: 0, budget: Number.POSITIVE_INFINITY };
const JOB_PAGE = /^jobs\/(\d+)$/;
const NO_BODIES: BodyStore = {
  put: () => 0,
  get: () => new Uint8Array(0),
  length: () => 0,
  release() {},
  bytes: 0,
};

/**
 * Compares the failure groups and the counters of unacknowledged jobs with the records, and returns the differences. Each signature
 * must have room for a group of its own.
 */
export function failureViolations(core: Core): string[] {
  const counted = new Tally();
  const recounted = new Tally();
  for (const { namespace, function: fn, signature, jobs, unacknowledged } of core.failureGroups(() => true)) {
    counted.add(`failed jobs of ${namespace}/${fn} with "${signature}"`, jobs);
    counted.add(`unacknowledged jobs of ${namespace}/${fn} with "${signature}"`, unacknowledged);
  }
  const queues = core.queues(null);
  for (const queue of queues)
    counted.add(`unacknowledged jobs of ${queue.namespace}/${queue.function}`, queue.unacknowledged);
  for (const namespace of new Set(queues.map((queue) => queue.namespace))) {
    for (const job of core.listJobs({ namespace, function: '', states: ['failed'], uniqueKey: '', ...ALL })
      .jobs) {
      const of = `jobs of ${namespace}/${job.function}`;
      const group = `${of} with "${exactSignature(errorSignature(job.error!))}"`;
      recounted.add(`failed ${group}`);
      if (job.unacknowledged !== true) continue;
      recounted.add(`unacknowledged ${group}`);
      recounted.add(`unacknowledged ${of}`);
    }
  }
  return counted.differences(recounted);
}

/** Compares the references of each attachment with the jobs of its page, and returns the differences. */
function attachmentViolations(page: JobPage): string[] {
  const nameOf = (id: number): string => `references to attachment ${id} of page ${page.number}`;
  const counted = new Tally();
  const writer = new ByteWriter();
  page.attachments.write(writer);
  for (let id = 1, reader = new ByteReader(writer.view()); reader.left > 0; id++) {
    const references = reader.u32();
    if (references === 0) continue;
    counted.add(nameOf(id), references);
    // The payer and the content.
    reader.u8();
    reader.bytes();
  }
  const recounted = new Tally();
  for (const row of page.rows) {
    const extras = row < 0 ? null : page.extrasOf(row);
    for (const id of extras === null ? [] : attachmentsOf(extras)) if (id !== 0) recounted.add(nameOf(id));
  }
  return counted.differences(recounted);
}

/**
 * Checks the attachments of each page of jobs that a snapshot of the core writes. Returns a function that checks all pages now,
 * unless a snapshot is running. That function changes which pages are in memory, so it is for the end of a run.
 */
export function watchAttachments(core: Core, report: (text: string) => void): () => void {
  const begin = core.beginSnapshot.bind(core);
  let isRunning = false;
  core.beginSnapshot = () => {
    const cursor = begin();
    isRunning = true;
    return {
      index: cursor.index,
      next(skip, mayShare) {
        const part = cursor.next(skip, mayShare);
        isRunning = part !== null;
        const number = JOB_PAGE.exec(part?.key ?? '')?.[1];
        if (number === undefined || !part?.bytes) return part;
        const { page } = readJobPage(Number(number), part.bytes, NO_BODIES, () => {});
        for (const text of attachmentViolations(page)) report(`${text} at index ${cursor.index}`);
        return part;
      },
      freeSpilledCopies: () => cursor.freeSpilledCopies(),
      cancel() {
        isRunning = false;
        cursor.cancel();
      },
    };
  };
  return () => {
    const cursor = isRunning ? null : core.beginSnapshot();
    while (cursor?.next((key) => !JOB_PAGE.test(key)));
  };
}

/** Numbers by the name of what they count. */
class Tally {
  readonly #counts = new Map<string, number>();

  add(name: string, count = 1): void {
    this.#counts.set(name, this.#get(name) + count);
  }

  differences(recounted: Tally): string[] {
    return [...new Set([...this.#counts.keys(), ...recounted.#counts.keys()])]
      .filter((name) => this.#get(name) !== recounted.#get(name))
      .map((name) => `${this.#get(name)} ${name} are counted, but the records have ${recounted.#get(name)}`);
  }

  #get(name: string): number {
    return this.#counts.get(name) ?? 0;
  }
}
