import { ByteReader, MalformedBytesError } from '../../../shared/base/bytes.js';
import type { BodyStore } from '../stores.js';
import { BODY_GROUPS } from './body-pages.js';
import { EXTRAS, newExtras } from './extras.js';
import {
  F_FIELDS,
  F_ORDER,
  F_REPLICATED,
  FLAG_STATE,
  JOBS_PER_PAGE,
  M_FIELDS,
  M_REPLICATED,
  QUEUED,
  U_FIELDS,
  U_FLAGS,
  U_REPLICATED,
} from './fields.js';
import { HAS_EXTRAS, HAS_MORE, HAS_PAYLOAD, HAS_RESULT, JobPage, type MemoryUse, NO_MORE } from './page.js';

/** Reads a page of a snapshot. Calls `missing` for each body that is stored in another page. */
export function readJobPage(
  number: number,
  bytes: Uint8Array,
  payloads: BodyStore,
  missing: () => void,
  memoryUse?: MemoryUse,
): { readonly page: JobPage; readonly version: number } {
  const reader = new ByteReader(bytes);
  const version = reader.f64();
  const count = reader.u32();
  if (count === 0 || count > JOBS_PER_PAGE)
    throw new MalformedBytesError(`a page of jobs has ${count} jobs, not 1 to ${JOBS_PER_PAGE}`);
  const page = new JobPage(number, payloads, 2 ** Math.ceil(Math.log2(count)), memoryUse);
  try {
    readJobs(page, count, reader, missing);
    page.attachments.read(reader);
  } catch (error) {
    page.releaseBodies();
    throw error;
  }
  recordOrder(page);
  return { page, version };
}

function readJobs(page: JobPage, count: number, reader: ByteReader, missing: () => void): void {
  for (let group = 0; group < BODY_GROUPS; group++) page.setBodyVersion(group, reader.f64());
  for (let i = 0; i < count; i++) {
    const seq = page.first + reader.u8();
    if (page.row(seq) >= 0) throw new MalformedBytesError(`job ${seq} is in its page twice`);
    const row = page.add(seq);
    for (let field = 0; field < U_REPLICATED; field++) page.u[row * U_FIELDS + field] = reader.u32();
    for (let field = F_ORDER; field < F_REPLICATED; field++) page.f[row * F_FIELDS + field] = reader.f64();
    const has = reader.u8();
    if ((has & HAS_MORE) !== 0) {
      const set = reader.u32();
      if (set >>> M_REPLICATED !== 0) throw new MalformedBytesError(`job ${seq} has unknown numbers`);
      const more = page.ownMore();
      for (let field = 0; field < M_REPLICATED; field++) {
        if ((set & (1 << field)) !== 0) more[row * M_FIELDS + field] = reader.f64();
      }
    }
    if ((has & HAS_EXTRAS) !== 0) page.setExtras(row, EXTRAS.readInto(reader, newExtras()));
    for (const [bit, column] of [
      [HAS_PAYLOAD, 0],
      [HAS_RESULT, 1],
    ] as const) {
      if ((has & bit) === 0) continue;
      const length = reader.u32();
      if (length === 0) missing();
      else page.setBody(row, column, page.payloads.put(reader.raw(length - 1)));
    }
  }
}

/** Sets `firstOrder` and `lastOrder`. */
function recordOrder(page: JobPage): void {
  let before = 0;
  for (const row of page.rows) {
    if (row < 0) continue;
    const order = page.f[row * F_FIELDS + F_ORDER]!;
    const waits = (page.u[row * U_FIELDS + U_FLAGS]! & FLAG_STATE) === QUEUED;
    if (order <= before || !waits || page.more !== NO_MORE) {
      page.firstOrder = Number.NaN;
      return;
    }
    if (before === 0) page.firstOrder = order;
    before = order;
  }
  page.lastOrder = before;
}
