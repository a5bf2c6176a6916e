/** Builds the site of the manual as its workflow does, and serves it as GitHub Pages does. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../support/root.js';

export const VITEPRESS = join(ROOT, 'site/node_modules/vitepress/bin/vitepress.js');

const BASE = '/name';
const WORKFLOW = {
  SITE_BASE: BASE,
  GITHUB_SERVER_URL: 'https://github.example.com',
  GITHUB_REPOSITORY: 'owner/name',
  GITHUB_SHA: 'abc',
};

/** Builds the site of the checkout `root` into the folder `out`. */
export async function buildSite(root: string, out: string): Promise<void> {
  await promisify(execFile)(process.execPath, [VITEPRESS, 'build', '--outDir', out], {
    cwd: join(root, 'site'),
    env: { ...process.env, ...WORKFLOW, NODE_ENV: 'production' },
  });
}

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

/** Serves a built site on loopback. `url` is the address of its first page. */
export async function serveSite(folder: string): Promise<{ url: string; close(): void }> {
  const server = createServer(async (request, response) => {
    const path = new URL(request.url!, 'http://host').pathname.replace(/\/$/, '/index.html');
    const file = join(folder, path.slice(BASE.length));
    const body = path.startsWith(`${BASE}/`) ? await readFile(file).catch(() => null) : null;
    const type = TYPES[extname(path)] ?? 'application/octet-stream';
    response.writeHead(body === null ? 404 : 200, { 'content-type': type }).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${BASE}/`,
    close: () => void server.close(),
  };
}
