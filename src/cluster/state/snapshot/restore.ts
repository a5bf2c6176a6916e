import { ByteReader, MalformedBytesError } from '../../../shared/base/bytes.js';
import { RECORDS_PER_PAGE } from '../access/audit-log.js';
import { NewerStateError } from '../encoding/codec.js';
import type { Restorer } from '../interface.js';
import { bodyName, OWN_HEAD_BYTES, readBodies } from '../jobs/body-pages.js';
import { JOBS_PER_PAGE } from '../jobs/fields.js';
import type { JobPage } from '../jobs/page.js';
import { readJobPage } from '../jobs/read-page.js';
import { endSessions } from '../new-cluster.js';
import { SCHEDULES_PER_PAGE } from '../schedules/table.js';
import { readLevel, type State } from '../state.js';
import { OWN_PAGE_BYTES, type SpillRecord } from '../stores.js';
import { rebuild } from './rebuild.js';
import { repairRecords } from './repair.js';

/** A body that is not stored in the page of its job. */
interface SeparateBody {
  readonly place: number;
  readonly column: number;
  readonly handle: number;
}

/** Reads the pages of a snapshot in any order, then creates the state from them. */
class StateRestorer implements Restorer {
  readonly #state: State;
  readonly #done: () => void;
  /** Pages that `steps` reads in a fixed order. */
  readonly #singlePages = new Map<string, Uint8Array>();
  readonly #numbered = new Map<string, { readonly number: number; readonly bytes: Uint8Array }[]>();
  readonly #tombs = new Map<string, Uint8Array>();
  /** Bodies that were read before the page of their job. The key is the number of that page. */
  readonly #earlyBodies = new Map<number, SeparateBody[]>();
  /** Number of missing bodies for each page that was read. */
  readonly #missing = new Map<number, number>();
  #isEnded = false;

  constructor(state: State, done: () => void) {
    this.#state = state;
    this.#done = done;
  }

  skipDamagedPage(key: string): void {
    const [kind] = key.split('/');
    if (kind === 'meta' || kind === 'functions') {
      throw new MalformedBytesError(`page ${key} is damaged, and nothing can be restored without it`);
    }
    this.#state.lostData ??= {
      jobsMax: 0,
      schedulesMax: 0,
      ids: false,
      nodes: false,
      access: false,
      auditRecordsMax: 0,
    };
    const { lostData } = this.#state;
    if (kind === 'jobs') lostData.jobsMax += JOBS_PER_PAGE;
    else if (kind === 'schedules') lostData.schedulesMax += SCHEDULES_PER_PAGE;
    else if (kind === 'nodes') lostData.nodes = true;
    else if (kind === 'dedupe' || kind === 'ended') lostData.ids = true;
    else if (kind === 'tokens' || kind === 'grants') lostData.access = true;
    else if (kind === 'audit') lostData.auditRecordsMax += RECORDS_PER_PAGE;
    else if (kind === 'enforced') this.#state.access.setEnforced(true);
  }

  page(key: string, bytes: Uint8Array, record: SpillRecord | null = null): void {
    const { payloads } = this.#state;
    const [kind, first, ...rest] = key.split('/');
    const number = Number(first ?? 0);
    if (!Number.isSafeInteger(number) || number < 0) throw new MalformedBytesError(`invalid page key ${key}`);
    switch (kind) {
      case 'jobs': {
        const { jobs } = this.#state;
        if (jobs.peek(number) !== null) throw new MalformedBytesError(`page ${key} occurs twice`);
        let missing = 0;
        const { page, version } = readJobPage(number, bytes, payloads, () => missing++, jobs.memoryUse);
        jobs.restore(page, version);
        if (missing > 0) this.#missing.set(number, missing);
        else this.#completePage(page);
        const early = this.#earlyBodies.get(number) ?? [];
        for (let body = early.pop(); body !== undefined; body = early.pop()) this.#setBody(page, body);
        this.#earlyBodies.delete(number);
        return;
      }
      case 'blob':
      case 'blobs':
        readBodies(bytes, (place, column, bytes) => {
          if (
            record !== null &&
            (bytes.length <= OWN_PAGE_BYTES || record.length !== OWN_HEAD_BYTES + bytes.length)
          )
            throw new MalformedBytesError(`page ${key} is not one large payload or result`);
          const handle =
            record === null ? payloads.put(bytes) : payloads.adopt(record, bytes, bodyName(place, column));
          const body = { place, column, handle };
          const page = this.#state.jobs.peek(number);
          const early = this.#earlyBodies.get(number);
          if (page !== null) this.#setBody(page, body);
          else if (early === undefined) this.#earlyBodies.set(number, [body]);
          else early.push(body);
          // One page can have more large bodies than fit into memory.
          if (kind === 'blob' && record === null && page !== null && this.#state.spillPolicy.isOverLimit)
            this.#state.jobs.spill.unloadLargeBodies(page, Infinity);
        });
        return;
      case 'ended':
        this.#tombs.set(key, Uint8Array.from(bytes));
        return;
      case 'schedule-payload': {
        const reader = new ByteReader(bytes);
        const version = reader.f64();
        this.#state.schedules.restorePayload(number, reader, version);
        return;
      }
      case 'tokens':
      case 'grants':
      case 'audit':
      case 'set-ups':
      case 'functions':
      case 'keys':
      case 'limits':
      case 'quotas':
      case 'cohorts':
      case 'groups':
      case 'predecessors':
      case 'guests':
      case 'windows':
      case 'dropped-ends':
      case 'drains':
      case 'labels':
      case 'zones':
      case 'schedules':
      case 'sessions': {
        if (rest.length > 0) throw new MalformedBytesError(`invalid page key ${key}`);
        const pages = this.#numbered.get(kind) ?? [];
        pages.push({ number, bytes: Uint8Array.from(bytes) });
        this.#numbered.set(kind, pages);
        return;
      }
      case 'meta': {
        const reader = new ByteReader(bytes);
        reader.f64();
        readLevel(reader);
        this.#singlePages.set(kind, Uint8Array.from(bytes));
        return;
      }
      case 'schedule-totals':
      case 'enforced':
      case 'audit-end':
      case 'nodes':
      case 'dedupe':
        this.#singlePages.set(kind, Uint8Array.from(bytes));
        return;
      default:
        throw new NewerStateError(`a snapshot with the page ${key}`);
    }
  }

  finish(): void {
    for (const _ of this.steps());
  }

  *steps(): Iterable<void> {
    const state = this.#state;
    state.jobs.restored();
    this.#readSinglePage('meta', (reader, version) => {
      state.meta.restore(reader);
      state.pages.restore(state.meta, version);
    });
    const { lostData } = state;
    if (lostData?.nodes === true) state.pages.restore(state.nodes, 0);
    else {
      this.#readSinglePage('nodes', (reader, version) => {
        state.nodes.restore(reader);
        state.pages.restore(state.nodes, version);
      });
    }
    if (lostData?.ids === true) state.pages.restore(state.dedupe, 0);
    else {
      this.#readSinglePage('dedupe', (reader, version) => {
        state.dedupe.restore(reader, this.#tombs);
        state.pages.restore(state.dedupe, version);
      });
    }
    this.#readAccessPages();
    this.#readNumberedPages('functions', (number, reader, version) =>
      state.functions.restore(number, reader, version),
    );
    state.functions.restored();
    this.#readNumberedPages('quotas', (number, reader, version) =>
      state.namespaces.restore(number, reader, version),
    );
    for (const kind of [
      'keys',
      'limits',
      'cohorts',
      'groups',
      'predecessors',
      'guests',
      'windows',
      'drains',
    ] as const) {
      this.#readNumberedPages(kind, (number, reader, version) =>
        state[kind].restore(number, reader, version),
      );
    }
    state.groups.restored();
    this.#readNumberedPages('dropped-ends', (number, reader, version) =>
      state.droppedEnds.restore(number, reader, version),
    );
    this.#readNumberedPages('labels', (number, reader, version) =>
      state.runners.restore(number, reader, version),
    );
    this.#readNumberedPages('sessions', (number, reader, version) =>
      state.sessions.restore(number, reader, version),
    );
    const { shared } = state.schedules;
    this.#readNumberedPages('zones', (number, reader, version) =>
      shared.zoneRows.restore(number, reader, version),
    );
    if (this.#singlePages.has(shared.key)) {
      this.#readSinglePage(shared.key, (reader, version) => shared.restore(reader, version));
    }
    this.#readNumberedPages('schedules', (number, reader, version) =>
      state.schedules.restore(number, reader, version, (seq) => {
        if (lostData === null)
          throw new MalformedBytesError(`schedule ${seq} has no payload or no time zone`);
        lostData.schedulesMax++;
      }),
    );
    state.schedules.restored((seq) => {
      if (lostData === null) throw new MalformedBytesError(`a payload refers to the missing schedule ${seq}`);
    });
    if (lostData !== null) {
      this.#releaseEarlyBodies();
      yield* repairRecords(state, this.#missing);
    }
    if (lostData === null && this.#missing.size > 0)
      throw new MalformedBytesError('payloads or results are missing');
    const [orphaned] = this.#earlyBodies.keys();
    if (orphaned !== undefined)
      throw new MalformedBytesError(`payloads or results refer to the missing page ${orphaned}`);
    yield* rebuild(state);
    if (lostData !== null) endSessions(state);
    this.#done();
    this.#isEnded = true;
  }

  cancel(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const { schedules, jobs } = this.#state;
    this.#releaseEarlyBodies();
    jobs.releaseAll();
    schedules.releaseAll();
  }

  #readAccessPages(): void {
    const { access } = this.#state;
    if (this.#singlePages.has('enforced')) {
      this.#readSinglePage('enforced', (_, version) => access.setEnforced(true, version));
    }
    if (this.#singlePages.has('audit-end')) {
      this.#readSinglePage('audit-end', (reader, version) => access.audit.restoreEnd(reader, version));
    }
    for (const kind of ['tokens', 'grants', 'audit'] as const) {
      this.#readNumberedPages(kind, (number, reader, version) =>
        access[kind].restore(number, reader, version),
      );
    }
    this.#readNumberedPages('set-ups', (number, reader, version) =>
      access.setUps.restore(number, reader, version),
    );
  }

  #releaseEarlyBodies(): void {
    const { payloads } = this.#state;
    for (const { handle } of Array.from(this.#earlyBodies.values()).flat()) payloads.release(handle);
    this.#earlyBodies.clear();
  }

  #setBody(page: JobPage, { place, column, handle }: SeparateBody): void {
    const { number } = page;
    const missing = this.#missing.get(number) ?? 0;
    const row = missing === 0 ? -1 : page.rows[place]!;
    if (row < 0 || page.body(row, column) !== 0) {
      this.#state.payloads.release(handle);
      throw new MalformedBytesError(`an unexpected payload or result of job ${page.first + place}`);
    }
    page.setBody(row, column, handle);
    if (missing > 1) {
      this.#missing.set(number, missing - 1);
    } else {
      this.#missing.delete(number);
      this.#completePage(page);
    }
  }

  /** Called when all bodies of a page have been read. */
  #completePage(page: JobPage): void {
    if (this.#state.spillPolicy.isOverLimit) this.#state.jobs.unload(page);
  }

  #readSinglePage(key: string, read: (reader: ByteReader, version: number) => void): void {
    const bytes = this.#singlePages.get(key);
    if (bytes === undefined) throw new MalformedBytesError(`page ${key} is missing`);
    const reader = new ByteReader(bytes);
    read(reader, reader.f64());
    if (reader.left > 0) throw new MalformedBytesError(`page ${key} is too long`);
  }

  #readNumberedPages(
    kind: string,
    read: (number: number, reader: ByteReader, version: number) => void,
  ): void {
    const pages = this.#numbered.get(kind) ?? [];
    pages.sort((a, b) => a.number - b.number);
    for (const { number, bytes } of pages) {
      const reader = new ByteReader(bytes);
      read(number, reader, reader.f64());
    }
  }
}

/** Starts a restore into `state`. Calls `done` when the state is complete. */
export function beginRestore(state: State, done: () => void): Restorer {
  return new StateRestorer(state, done);
}
