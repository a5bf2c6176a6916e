import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { type Answer, textAnswer } from './answer.js';

/** The content types of the files of the dashboard, by path. */
export const PAGE_FILES: Readonly<Record<string, string>> = {
  '/': 'text/html; charset=utf-8',
  '/app.js': 'text/javascript; charset=utf-8',
  '/app.css': 'text/css; charset=utf-8',
  '/icon.svg': 'image/svg+xml',
};

interface PageFile {
  readonly plain: Buffer;
  readonly compressed: Buffer;
  readonly etag: string;
}

async function load(path: string): Promise<PageFile> {
  const plain = await readFile(path);
  const etag = `W/"${createHash('sha256').update(plain).digest('base64url')}"`;
  return { plain, compressed: await promisify(gzip)(plain), etag };
}

function nameOf(path: string): string {
  return path.slice(1) || 'index.html';
}

/** Compares the list in If-None-Match with a weak entity tag (RFC 9110, 13.1.2). */
function matches(list: string, etag: string): boolean {
  return list === '*' || list.includes(etag.slice('W/'.length));
}

/** Serves the files of the dashboard. They are read at the start, because a hanging disk can block all later reads. */
export class PageFiles {
  readonly #directory: string;
  readonly #files = new Map<string, Promise<PageFile | null>>();

  constructor(directory: string) {
    this.#directory = directory;
    for (const path of Object.keys(PAGE_FILES)) void this.#file(path);
  }

  /** Resolves with null if the file cannot be read. The next call then reads it again. */
  async #file(path: string): Promise<PageFile | null> {
    const loading = this.#files.get(path) ?? load(join(this.#directory, nameOf(path))).catch(() => null);
    this.#files.set(path, loading);
    const file = await loading;
    if (file === null) this.#files.delete(path);
    return file;
  }

  /** `path`: a key of `PAGE_FILES`. */
  async answer(path: string, request: IncomingMessage, policy: string): Promise<Answer> {
    const file = await this.#file(path);
    if (file === null) {
      return textAnswer(
        503,
        `cannot read dashboard/${nameOf(path)}: the folder "dashboard" must be next to gearmesh.mjs\n`,
      );
    }
    const isCompressed = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i.test(
      String(request.headers['accept-encoding']),
    );
    // The page itself is always sent, because its policy changes with the members.
    const isKnown = path !== '/' && matches(request.headers['if-none-match'] ?? '', file.etag);
    return {
      status: isKnown ? 304 : 200,
      contentType: PAGE_FILES[path]!,
      body: isCompressed ? file.compressed : file.plain,
      headers: {
        ...(isCompressed ? { 'content-encoding': 'gzip' } : {}),
        'cache-control': 'no-cache',
        'content-security-policy': policy,
        'referrer-policy': 'same-origin',
        etag: file.etag,
        vary: 'accept-encoding',
      },
    };
  }
}
