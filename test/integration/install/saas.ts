/**
 * Goal: examples/saas works as its README says, outside the checkout and from the tarball, and does all that its README lists. The
 * tests run in their order, on one running application.
 */
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { basename, join } from 'node:path';
import { json } from 'node:stream/consumers';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Client, type JobInfo, type ListOptions } from '../../../src/sdk/client/index.js';
import { launch, NO_CHROMIUM } from '../../browser/chromium.js';
import { freeDevPort, freePorts } from '../../support/ports.js';
import { NO_POSTGRES, Postgres } from '../../support/postgres.js';
import { until, WAIT_MS } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import { ShellLine, type ShellOptions } from '../../support/shell.js';
import { shellCommands } from '../../support/shell-examples.js';

const EXAMPLE = join(ROOT, 'examples/saas');
const PHOTO = '<svg xmlns="http://www.w3.org/2000/svg" width="30" height="20"/>';
const MARKUP = '<img src=x>';

interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}

/** `place` returns an empty folder outside the checkout, and the packed package. */
export function describeSaas(place: () => { readonly folder: string; readonly tarball: string }): void {
  describe.skipIf(NO_POSTGRES)('examples/saas (skipped without PostgreSQL)', () => {
    const unused = new Set(shellCommands(readFileSync(join(EXAMPLE, 'README.md'), 'utf8')));
    const started: ShellLine[] = [];
    const spans: Span[] = [];
    const collector = createServer(async (request, response) => {
      const sent = (await json(request)) as { resourceSpans: { scopeSpans: { spans: Span[] }[] }[] };
      spans.push(...sent.resourceSpans.flatMap((one) => one.scopeSpans).flatMap((one) => one.spans));
      response.end('{}');
    });
    let postgres: Postgres;
    let db: pg.Client;
    let client: Client;
    let options: ShellOptions;
    let localize: (line: string) => string;
    let url: string;
    let web: ShellLine;
    let worker: ShellLine;
    let mailbox: ShellLine;

    /** Starts the command of the README that contains `part`. */
    function start(part: string): ShellLine {
      const line = [...unused].find((command) => command.includes(part));
      if (line === undefined) throw new Error(`the README has no command with "${part}"`);
      unused.delete(line);
      started.push(new ShellLine(localize(line), options));
      return started.at(-1)!;
    }

    async function run(part: string): Promise<string> {
      const { code, stdout, stderr } = await start(part).ended;
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    }

    async function jobs(filter: ListOptions): Promise<JobInfo[]> {
      const found: JobInfo[] = [];
      for await (const job of client.list(filter)) found.push(job);
      return found;
    }

    const call = (method: string, path: string, body?: string) => fetch(url + path, { method, body });
    const startExport = async (): Promise<string> =>
      ((await (await call('POST', '/teams/acme/exports')).json()) as { path: string }).path;
    const outboxIsEmpty = (): Promise<void> =>
      until(WAIT_MS, async () => (await db.query('SELECT FROM gearmesh_outbox')).rowCount === 0);
    /** Until the transaction ends, an export stops after its last note. */
    const holdExports = () => db.query('BEGIN; LOCK TABLE exports');

    beforeAll(async () => {
      const { folder, tarball } = place();
      cpSync(EXAMPLE, folder, {
        recursive: true,
        filter: (path) => !/^(node_modules|dist)$/.test(basename(path)),
      });
      postgres = await Postgres.start();
      db = await postgres.connect();
      const [webPort, smtpPort, collectorPort] = await freePorts(3);
      const nodePort = await freeDevPort(1);
      await once(collector.listen(collectorPort, '127.0.0.1'), 'listening');
      url = `http://127.0.0.1:${webPort}`;
      client = new Client({ endpoints: `127.0.0.1:${nodePort}` });
      const environment = {
        DATABASE_URL: postgres.url,
        GEARMESH_ENDPOINT: `127.0.0.1:${nodePort}`,
        SMTP_URL: `smtp://127.0.0.1:${smtpPort}`,
        PORT: `${webPort}`,
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collectorPort}`,
        OTEL_BSP_SCHEDULE_DELAY: '100',
        npm_config_prefer_offline: 'true',
        npm_config_audit: 'false',
      };
      options = { cwd: folder, environment };
      localize = (line) =>
        line
          .replace('/path/to/gearmesh.tgz', tarball)
          .replace('http://127.0.0.1:3000', url)
          .replace('gearmesh dev', `gearmesh dev --base-port ${nodePort}`);
      await run('export DATABASE_URL');
      await run('npm install');
    });

    afterAll(async () => {
      await db?.end();
      await client?.close();
      for (const line of started.reverse()) await line.stop();
      collector.close();
      await postgres?.remove();
    });

    it('compiles, and passes its own tests, which have no cast', async () => {
      expect(await run('npm test')).toMatch(/pass 10\n/);
      for (const name of ['app.test', 'handlers.test', 'photos.test', 'fixtures', 'mailbox'])
        expect(readFileSync(join(EXAMPLE, `test/${name}.ts`), 'utf8')).not.toMatch(/\bas [\w{]|\bany\b/);
    });

    it('starts', async () => {
      await Promise.all([start('gearmesh dev').printed(/The cluster is ready/), run('outbox schema')]);
      await run('run deploy');
      web = start('run web');
      worker = start('run worker');
      start('run relay');
      await web.printed(/listening on/);
    });

    it('retries a mail until the mail server runs, in the trace of the request', async () => {
      await run('/members/');
      await until(WAIT_MS, () => spans.some((span) => span.name === 'process mail.send'));
      mailbox = start('run mailbox');
      await mailbox.printed(/To: ada@example.com.*You are now a member of acme/s);
      const attempts = (): Span[] => spans.filter((span) => span.name === 'process mail.send');
      const [mail] = await jobs({ function: 'mail.send' });
      await client.watch(mail!.id).result;
      const { attempt } = await client.get(mail!.id);
      expect(attempt).toBeGreaterThan(1);
      await until(WAIT_MS, () => attempts().length === attempt);
      const pathTo = (span: Span): string[] => {
        const parent = spans.find((one) => one.traceId === span.traceId && one.spanId === span.parentSpanId);
        return [...(parent === undefined ? [] : pathTo(parent)), span.name];
      };
      for (const span of attempts())
        expect(pathTo(span)).toEqual([
          'PUT /teams/:team/members/:email',
          'send mail.send',
          'process mail.send',
        ]);
    });

    it('creates no job for a transaction that rolls back', async () => {
      const statuses: number[] = [];
      for (const name of ['a', 'b', 'c', 'd'])
        statuses.push((await call('PUT', `/teams/full/members/${name}@example.com`)).status);
      expect(statuses).toEqual([204, 204, 204, 409]);
      await outboxIsEmpty();
      // A rollback does not return the number of its row: all five rows were inserted.
      const { rows } = await db.query("SELECT nextval(pg_get_serial_sequence('gearmesh_outbox', 'id'))");
      expect(Number(rows[0].nextval)).toBe(6);
      expect(await jobs({ function: 'mail.send', key: 'full' })).toHaveLength(3);
    });

    it('fails a payload of the wrong type without a retry', async () => {
      await expect(client.run('mail.send', { team: 'acme', to: 7 }).result).rejects.toThrow(/INVALID_INPUT/);
    });

    it('indexes the last edit of a note, with one job for several edits', async () => {
      // The pause makes the number of jobs independent of the time between the edits.
      await client.queues.pause('note.index');
      await call('PUT', '/teams/acme/notes/Plan', 'Build a boat');
      await run('/notes/');
      await outboxIsEmpty();
      await client.queues.resume('note.index');
      const indexing = await jobs({ function: 'note.index' });
      expect(indexing).toHaveLength(1);
      await client.watch(indexing[0]!.id).result;
      expect(await (await call('GET', '/teams/acme/search?q=rockets')).json()).toEqual(['Plan']);
      expect(await (await call('GET', '/teams/acme/search?q=boat')).json()).toEqual([]);
    });

    it('makes three thumbnails, then sends one mail', async () => {
      const response = await call('POST', '/teams/acme/photos?email=ada@example.com', PHOTO);
      const paths = (await response.json()) as string[];
      await mailbox.printed(/Subject: Your photo is ready/);
      const images = await Promise.all(paths.map(async (path) => (await call('GET', path)).text()));
      expect(images.map((image) => image.includes('WEBP'))).toEqual([true, true, true]);
    });

    it('has a schedule that sends the nightly report', async () => {
      const ids: string[] = [];
      for await (const schedule of client.schedules.list()) ids.push(schedule.id);
      expect(ids).toHaveLength(1);
      await client.schedules.trigger(ids[0]!);
      await mailbox.printed(/Notes of acme: 1/);
    });

    it('holds the mails of a team above its rate, and sends those of other teams', async () => {
      const send = (team: string) =>
        client.submit('mail.send', { team, to: 'ada@example.com', subject: team, text: '' }, { key: team });
      // Enough for more than the duration of the test.
      await Promise.all(Array.from({ length: 100 }, () => send('busy')));
      await until(WAIT_MS, async () =>
        (await jobs({ function: 'mail.send', key: 'busy' })).some((job) => job.held?.reason === 'key-rate'),
      );
      await send('quiet');
      await mailbox.printed(/Subject: quiet/);
    });

    it.skipIf(NO_CHROMIUM)('shows progress in the browser, with titles as text', async () => {
      await call('PUT', `/teams/acme/notes/${encodeURIComponent(`Z ${MARKUP}`)}`, 'text');
      const browser = await launch();
      await holdExports();
      try {
        const page = await browser.newPage();
        await page.goto(url);
        await page.click('button');
        await page.getByText(MARKUP).waitFor();
        expect(await page.getAttribute('progress', 'value')).toBe('1');
        await db.query('COMMIT');
        const link = await page.getByRole('link').getAttribute('href');
        expect(await (await call('GET', link!)).text()).toContain('# Plan\n\nBuild a rocket');
        expect((await call('GET', `${link!.replace('acme', 'full')}/events`)).status).toBe(404);
      } finally {
        await db.query('ROLLBACK');
        await browser.close();
      }
    });

    it('finishes a running job at a shutdown', async () => {
      await holdExports();
      const path = await startExport();
      let events = '';
      // Leaving the loop closes the stream, as a user who leaves the page does.
      for await (const chunk of (await call('GET', `${path}/events`)).body!) {
        events += Buffer.from(chunk).toString();
        if (events.includes('"numerator"')) break;
      }
      const stopped = worker.stop();
      await db.query('COMMIT');
      expect((await stopped).stdout).toMatch(/stopped\n/);
      expect(await client.get(basename(path))).toMatchObject({ state: 'succeeded', attempt: 1 });
      expect((await web.stop()).stderr).toBe('');
    });

    it('has run every command of its README', () => {
      expect([...unused]).toEqual([]);
    });
  });
}
