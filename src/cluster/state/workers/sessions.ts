import type { ByteReader } from '../../../shared/base/bytes.js';
import { Counts } from '../../../shared/base/counts.js';
import { bytes, f64, list, text } from '../encoding/format.js';
import { bit, flags, record, unless } from '../encoding/record-format.js';
import { FUNCTION_SPECS } from '../encoding/shared-formats.js';
import { Session, type SessionTerms } from '../matching/class.js';
import type { Pages } from '../snapshot/page.js';
import { ListPage, ListPages } from '../tables/list-pages.js';

const SESSIONS_PER_PAGE = 32;

const SESSION = record(
  { id: f64, namespace: text, name: text, secretDigest: bytes },
  flags({ resumable: bit, reserves: bit, bytesMax: unless(0, f64), host: unless('', text) }),
  { requestId: text, durationMs: f64, epoch: f64, incarnation: f64, node: text },
  flags({ stalled: bit, closing: bit, stopped: bit, streak: unless(0, f64) }),
  { granted: f64, assigned: f64, stamp: f64, dueUs: f64, functions: FUNCTION_SPECS },
);

/** All sessions. They can be looked up by id, and long polls also by their request id. */
export class SessionTable {
  readonly byNamespace = new Counts();
  readonly #byId = new Map<number, Session>();
  readonly #byRequest = new Map<string, Session>();
  /** Pages and rows are ascending, because session ids ascend and are never reused. */
  readonly #pages: ListPages<Session>;

  constructor(pages: Pages) {
    this.#pages = new ListPages(pages, (number) => new ListPage<Session>('sessions', number, SESSION));
  }

  get size(): number {
    return this.#byId.size;
  }

  get(id: number): Session | null {
    return this.#byId.get(id) ?? null;
  }

  byRequest(namespace: string, requestId: string): Session | null {
    return this.#byRequest.get(`${namespace}\u0000${requestId}`) ?? null;
  }

  all(): IterableIterator<Session> {
    return this.#byId.values();
  }

  /** Calls `visit` for the sessions with an id above `after`, in ascending order, until it returns false. */
  visit(after: number, visit: (session: Session) => boolean): void {
    const first = Math.floor((after + 1) / SESSIONS_PER_PAGE);
    for (const page of this.#pages.all()) {
      if (page.number < first) continue;
      // Iterates over a copy, because the visitor may remove sessions.
      for (const session of page.rows.slice()) {
        if (session.id > after && !visit(session)) return;
      }
    }
  }

  create(terms: SessionTerms): Session {
    return this.#insert(new Session(terms, this.#pages.touch(Math.floor(terms.id / SESSIONS_PER_PAGE))));
  }

  remove(session: Session): void {
    this.#pages.remove(session.page, session);
    this.byNamespace.add(session.namespace, -1);
    this.#byId.delete(session.id);
    if (session.isPoll) this.#byRequest.delete(`${session.namespace}\u0000${session.requestId}`);
    session.removed = true;
  }

  /** Reads a page of a snapshot. Pages must come in ascending order. */
  restore(number: number, reader: ByteReader, version: number): void {
    const page = this.#pages.restore(number, version);
    for (const stored of list(SESSION).read(reader))
      this.#insert(Object.assign(new Session(stored, page), stored));
  }

  #insert(session: Session): Session {
    session.page.rows.push(session);
    this.byNamespace.add(session.namespace, 1);
    this.#byId.set(session.id, session);
    if (session.isPoll) this.#byRequest.set(`${session.namespace}\u0000${session.requestId}`, session);
    return session;
  }
}
