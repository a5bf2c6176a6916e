/**
 * Goal: the Java library passes its lint and its own tests, and its pages in docs/using work as printed in projects outside the checkout.
 * It keeps the API of each release, and runs its program. These tests share one file, because they share the build of Maven.
 * The long tier installs the jar, and runs the service of spring.md with the oldest Spring Boot and with the newest of each major version.
 */

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { buildJava, hasMaven, javaClassPath, maven, QUICK_JVM } from '../../support/java.js';
import { freePorts } from '../../support/ports.js';
import { NO_POSTGRES, Postgres } from '../../support/postgres.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { ADMIN } from '../../support/releases/contents.js';
import { compareApi, jdk, releasedJar } from '../../support/releases/java.js';
import { LAST_RELEASE, prepareAdministered, sdkPrograms } from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { ENTRY, ROOT } from '../../support/root.js';
import { ShellLine } from '../../support/shell.js';
import { codeBlocks } from '../../support/shell-examples.js';
import { gearmesh } from '../../unit/tools/cli/context.js';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const PAGE = read('docs/using/java.md') + read('docs/using/java-workers.md');
const SPRING_PAGE = read('docs/using/spring.md');
const [MAIN = '', ...STEPS] = codeBlocks(PAGE, 'java');
const [SERVICE = '', ORDERS = '', ...UNTESTED] = codeBlocks(SPRING_PAGE, 'java');
const BUILD_MS = 1_200_000;
/** Jars that an application does not get with the library. */
const OPTIONAL = /tools[\\/]jackson|opentelemetry|springframework|junit|postgresql/;
const SPRING = [
  { version: '3.2.12', mapper: 'com.fasterxml.jackson.databind.ObjectMapper', option: 'jackson2' },
  { version: '3.5.16', mapper: 'com.fasterxml.jackson.databind.ObjectMapper', option: 'jackson2' },
  { version: '4.2.0', mapper: 'tools.jackson.databind.ObjectMapper', option: 'jackson3' },
];

const folder = mkdtempSync(join(tmpdir(), 'gearmesh-java-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function write(path: string, text: string): string {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
  return join(folder, path);
}

const applicationJars = async (): Promise<string[]> =>
  (await javaClassPath()).split(delimiter).filter((jar) => !OPTIONAL.test(jar));

const dependency = (name: string, version = ''): string =>
  `<dependency><groupId>${name.replace(':', '</groupId><artifactId>')}</artifactId>${version && `<version>${version}</version>`}</dependency>`;

const pom = (version: string, dependencies: string): string => `<project>
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId><version>${version}</version></parent>
  <groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>
  <dependencies>${dependencies}</dependencies>
  <build><plugins><plugin><groupId>org.springframework.boot</groupId><artifactId>spring-boot-maven-plugin</artifactId></plugin></plugins></build>
</project>`;

const WEB =
  [
    'org.springframework.boot:spring-boot-starter-web',
    'org.springframework.boot:spring-boot-starter-jdbc',
    'org.postgresql:postgresql',
  ]
    .map((name) => dependency(name))
    .join('') + codeBlocks(PAGE, 'xml').join('');
const KOTLIN =
  dependency('com.fasterxml.jackson.module:jackson-module-kotlin') +
  dependency('org.jetbrains.kotlin:kotlin-compiler-embeddable', `\${kotlin.version}`);
/** What Classes.kt prints with and without the module for Kotlin. */
const KOTLIN_VALUES = [
  "{'table':'users','dryRun':true,'xpos':1} AllDefaults(table=users, isDryRun=true, xPos=1)",
  "{'isDryRun':true,'xPos':1} AllDefaults(table=, isDryRun=true, xPos=1)",
  "{'to':'ada','urgent':true} NoDefaults(to=ada, isUrgent=true)",
  "{'to':'ada','isUrgent':true} NoDefaults(to=ada, isUrgent=true)",
  '{} rejected',
  "{'to':'ada'} rejected",
  "{'to':'ada'} Single(to=ada)",
  "'ada' Single(to=ada)",
  "{'dryRun':true} Mutable(isDryRun=true)",
  "{'isExpress':true,'express':'y'} Twins(isExpress=true, express=y)",
  "{'amount':500} Cents(500)",
  "{'count$main':1} Hidden(count=1)",
  "{'count$main':1} Needed(count=1)",
  "{'2fa':true} Digit(is2fa=true)",
  'refused: value.dryRun would',
  "{'to':'ada','length':3} Derived(to=ada)",
];

/** A mail to "/FILE" creates FILE.begun, and waits until FILE exists. */
const SLOW_MAILER = `if (mail.to().startsWith("/")) new java.io.File(mail.to() + ".begun").createNewFile();
  while (mail.to().startsWith("/") && !new java.io.File(mail.to()).exists()) Thread.sleep(50);`;

/** A route that submits and works with the mapper of Spring, and one that waits for a result after the file of its mail exists. */
const withMapper = ({ mapper, option }: (typeof SPRING)[number]): string => `package shop;
  @org.springframework.web.bind.annotation.RestController
  record Mapped(${mapper} mapper, gearmesh.Gearmesh shared) {
    @org.springframework.web.bind.annotation.PostMapping("/waiting")
    String await(@org.springframework.web.bind.annotation.RequestBody Shop.Mail mail) throws Exception {
      ${SLOW_MAILER}
      return shared.submit(Shop.SEND, new Shop.Mail("last")).result(java.time.Duration.ofSeconds(25));
    }
    @org.springframework.web.bind.annotation.PostMapping("/mapped") String post() {
      var echo = gearmesh.JobType.of("echo", Shop.Mail.class, Shop.Mail.class);
      try (var client = gearmesh.Gearmesh.builder().${option}(mapper).build()) {
        client.worker(1).handle(echo, (mail, job) -> mail).start();
        return client.submit(echo, new Shop.Mail("Zoe")).result(java.time.Duration.ofMinutes(1)).to();
      }
    }
  }`;

const isMissing = !REQUIRED && !hasMaven();

describe.skipIf(isMissing)(`the Java library${isMissing ? ' (skipped: Maven is not installed)' : ''}`, () => {
  let cluster: RealCluster;
  beforeAll(async () => {
    cluster = await prepareAdministered({ nodes: 1 });
    await cluster.launch();
  });
  afterAll(() => cluster.remove());

  /** Starts PostgreSQL with an outbox, and its relay. All end with the test. */
  async function startOutbox(table: string) {
    const postgres = await Postgres.start();
    onTestFinished(() => postgres.remove());
    const db = await postgres.connect();
    await db.query((await gearmesh(['outbox', 'schema', '--table', table])).out);
    const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join(), GEARMESH_OUTBOX_URL: postgres.url };
    const relay = new ShellLine(`exec node ${ENTRY} outbox relay --table ${table}`, {
      cwd: ROOT,
      environment,
    });
    onTestFinished(async () => void (await relay.stop()));
    const { host, username, password } = new URL(postgres.url);
    const rows = async (): Promise<unknown[]> => (await db.query(`SELECT error FROM ${table}`)).rows;
    return {
      db,
      url: `jdbc:postgresql://${host}/postgres?user=${username}&password=${password}`,
      relayed: () => expect.poll(rows, { timeout: WAIT_MS }).toEqual([]),
    };
  }

  it('passes its lint and its own tests', { timeout: BUILD_MS }, () => buildJava('-Plint', 'test'));

  it('runs the examples of its page', async () => {
    expect(UNTESTED).toEqual([]);
    expect(new Set((PAGE + SPRING_PAGE).match(/^```\w+/gm))).toEqual(new Set(['```java', '```sh', '```xml']));
    const source = MAIN.replace(/^ {4}\}$/m, (end) => `${STEPS.join('\n')}\n${end}`);
    const jars = await applicationJars();
    const env = { ...process.env, GEARMESH_ENDPOINT: cluster.endpoints.join(), GEARMESH_NAMESPACE: 'page' };
    const args = [...QUICK_JVM, '-cp', jars.join(delimiter), write('Main.java', source)];
    const { stdout } = await promisify(execFile)('java', args, { env });
    const expected = [...source.matchAll(/System\.out\.println\(.*\); \/\/ (.*)/g)].map((match) => match[1]);
    expect(expected.length).toBeGreaterThan(STEPS.length);
    expect(stdout.trimEnd().split('\n')).toEqual(expected);
  });

  it.skipIf(NO_POSTGRES)(
    'makes the same jobs and rejections through the outbox as through a node',
    async () => {
      const { url, relayed } = await startOutbox('jobs');
      const client = cluster.client();
      onTestFinished(() => client.close());
      await client.groups.create({ id: 'all' });
      const args = ['-cp', await javaClassPath(), 'programs.Outbox', url];
      const lines = (await jdk('java', args, { GEARMESH_ENDPOINT: cluster.endpoints.join() }))
        .trimEnd()
        .split('\n');
      expect(lines).toEqual([
        'auto-commit connection',
        // Directly, in a joining method, in a method whose annotation has no effect, and in a new transaction.
        'beforeCommit accepted accepted accepted accepted',
        'afterCommit connection connection connection accepted',
        'afterCompletion connection connection connection accepted',
        'no transaction connection accepted connection accepted',
        'no table DATABASE',
        'large PAYLOAD_TOO_LARGE',
        'NUL INVALID_FIELD',
        ...Array(29).fill('INVALID_FIELD INVALID_FIELD'),
      ]);
      await relayed();
      const jobsOf = async (fn: string): Promise<object[]> => {
        const jobs = [];
        for await (const { id, gearmanHandle, revision, createdAt, ...job } of client.list({
          function: fn,
          view: 'full',
        }))
          jobs.push({ ...job, function: '', dueAt: job.key === 'acme' && job.dueAt });
        return jobs.sort((a, b) => Buffer.compare(a.payload!, b.payload!));
      };
      const direct = await jobsOf('direct');
      expect(direct).toHaveLength(11);
      expect(await jobsOf('committed')).toEqual(direct);
      expect(await jobsOf('undone')).toEqual([]);
      expect((await client.queues.get('spring')).totals.submitted).toBe(8);
    },
  );

  it('outlasts an outage in 128 MiB, and closes after the action of each future', async () => {
    const args = ['-Xmx128m', '-cp', await javaClassPath(), 'programs.Outage'];
    const output = await jdk('java', args, { GEARMESH_ENDPOINT: `127.0.0.1:${await freePorts(1)}` });
    const [saved, threads] = output.split(' ').map(Number);
    expect(saved).toBe(2_000);
    expect(threads).toBeLessThan(100);
  });

  it('applies sets of schedules', async () => {
    const args = ['-cp', await javaClassPath(), 'programs.Schedules'];
    const output = await jdk('java', args, { GEARMESH_ENDPOINT: cluster.endpoints.join() });
    expect(output.trimEnd().split('\n')).toEqual([
      '[[a, b], [], [], []]',
      '[[], [], [], [a, b]]',
      '[[], [a], [b], []]',
      '[[], [a], [b], []]',
      'INVALID_FIELD',
      'INVALID_FIELD',
      'input 7, attempts 3',
      '[[], [], [a], []]',
    ]);
  });

  it('runs in a fat jar whose service files are not merged', async () => {
    const jars = await applicationJars();
    const packed = ['core', 'util', 'netty-shaded'].map(
      (name) => jars.find((jar) => jar.includes(`grpc-${name}-`))!,
    );
    const cwd = dirname(write('fat/Main.java', MAIN));
    for (const jar of packed) await promisify(execFile)('jar', ['xf', jar], { cwd });
    for (const service of ['NameResolver', 'LoadBalancer'])
      expect(readFileSync(join(cwd, `META-INF/services/io.grpc.${service}Provider`), 'utf8')).not.toContain(
        '.internal.',
      );
    const path = [cwd, ...jars.filter((jar) => !packed.includes(jar))].join(delimiter);
    const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join(), GEARMESH_NAMESPACE: 'fat' };
    expect(await jdk('java', ['-cp', path, join(cwd, 'Main.java')], environment)).toBe(
      'sent to ada@example.com\n',
    );
  });

  it('keeps the values of classes in Kotlin, and the names in their JSON', {
    tags: 'long/java',
    timeout: BUILD_MS,
  }, async () => {
    const cwd = dirname(write('kotlin/pom.xml', pom(SPRING.at(-1)!.version, KOTLIN)));
    await maven(cwd, [
      'dependency:build-classpath',
      '-Dmdep.outputFile=jars',
      '-DincludeGroupIds=org.jetbrains,com.fasterxml.jackson.module',
    ]);
    const jars = [...(await applicationJars()), ...readFileSync(join(cwd, 'jars'), 'utf8').split(delimiter)];
    const classes = join(cwd, 'classes');
    const flags = ['-no-stdlib', '-no-reflect', '-java-parameters', '-jvm-target', '17', '-d', classes];
    const path = ['-cp', jars.join(delimiter)];
    await jdk('java', [
      ...path,
      'org.jetbrains.kotlin.cli.jvm.K2JVMCompiler',
      ...path,
      ...flags,
      join(import.meta.dirname, 'Classes.kt'),
    ]);
    const run = async (all: string[], ...args: string[]): Promise<string[]> =>
      (await jdk('java', ['-cp', [classes, ...all].join(delimiter), 'ClassesKt', ...args]))
        .trimEnd()
        .split('\n');
    expect(await run(jars.filter((jar) => !jar.includes('jackson-module-kotlin')))).toEqual([
      ...KOTLIN_VALUES,
      'refused: jackson-module-kotlin',
    ]);
    expect(await run(jars, 'kotlin')).toEqual([
      ...KOTLIN_VALUES,
      "{'to':'ada','tries':1} SomeDefaults(to=ada, tries=1)",
      "{'to':'ada'} SomeDefaults(to=ada, tries=3)",
      "{'mail_to':'ada','urgent':true} Renamed(to=ada, isUrgent=true)",
      "{'to':'ada'} Renamed(to=ada, isUrgent=null)",
      "{'table':'users','dryRun':true} Shared(table=users, dryRun=true)",
      "{'id':'7','isbn':'a','isOf':'b'} Special(id=Id(text=7), isbn=a, isOf=b)",
    ]);
  });

  describe.each([LAST_RELEASE])('after release %s', (version) => {
    let released: string;
    beforeAll(async () => {
      released = await releasedJar(version, join(folder, version));
    }, BUILD_MS);

    it('keeps its public classes and members', { timeout: BUILD_MS }, () => compareApi(released));

    const programs = sdkPrograms('.java').map((path) => [basename(path, '.java'), path] as const);
    it.each(programs)(
      'compiles the program %s, and runs it as the release has compiled it',
      async (name, path) => {
        const present = await javaClassPath();
        const classes = join(folder, version, name);
        // The upgrade step of the changelog removes this call.
        const recorded = readFileSync(path, 'utf8');
        const source = write(`${version}/${name}.java`, recorded.replace(/^.*\.declareDefaults\(.*$/m, ''));
        for (const libraries of [present, released + delimiter + present])
          await jdk('javac', ['-cp', libraries, '-d', classes, source]);
        const output = await jdk('java', ['-cp', classes + delimiter + present, name], {
          GEARMESH_ENDPOINT: cluster.endpoints.join(),
          GEARMESH_NAMESPACE: `release-${name}`,
          ADMIN_TOKEN: ADMIN.token,
        });
        expect(output).toBe('everything works\n');
      },
    );
  });

  for (const spring of SPRING)
    it(`runs the service of its page with Spring Boot ${spring.version}`, {
      tags: 'long/java',
      timeout: BUILD_MS,
    }, async (context) => {
      if (spring === SPRING[0]) await maven(ROOT, codeBlocks(PAGE, 'sh')[0]!.split(' ').slice(2));
      const cwd = dirname(write(`${spring.version}/pom.xml`, pom(spring.version, WEB)));
      const sources = `${spring.version}/src/main/java/shop`;
      write(`${sources}/Shop.java`, SERVICE.replace('throws Exception {', `$& ${SLOW_MAILER}`));
      write(`${sources}/Orders.java`, ORDERS);
      write(`${sources}/Mapped.java`, withMapper(spring));
      await maven(cwd, ['package', '-Dmaven.test.skip']);

      const [port] = await freePorts(1);
      const { db, url, relayed } = await startOutbox('gearmesh_outbox');
      await db.query('CREATE TABLE orders (customer text PRIMARY KEY)');
      const flags = `--server.address=127.0.0.1 --server.port=${port} --server.shutdown=graceful '--spring.datasource.url=${url}' --spring.main.lazy-initialization=${spring === SPRING[1]}`;
      const service = new ShellLine(`exec java ${QUICK_JVM.join(' ')} -jar target/shop-1.jar ${flags}`, {
        cwd,
        environment: { GEARMESH_ENDPOINT: cluster.endpoints.join() },
      });
      const client = cluster.client();
      context.onTestFinished(async () => void (await Promise.all([service.stop('SIGKILL'), client.close()])));
      await service.printed(/Started Shop/);
      const post = async (path: string, to: string): Promise<string> => {
        const request = { method: 'POST', headers: { 'content-type': 'application/json' } };
        return (
          await fetch(`http://127.0.0.1:${port}${path}`, { ...request, body: JSON.stringify({ to }) })
        ).text();
      };
      const { result } = client.watch(await post('/mail', 'ada@example.com'));
      expect(await (await result).json()).toBe('sent to ada@example.com');
      expect(await post('/mapped', '')).toBe('Zoe');

      const customer = `${spring.version}@example.com`;
      expect(await post('/orders', customer)).toBe('');
      expect(await post('/orders', customer), 'the second order is rolled back').toContain('"status":500');
      await relayed();
      const mails = [];
      for await (const job of client.list({ function: 'mail/send', view: 'full' }))
        if (Buffer.from(job.payload ?? []).includes(customer))
          mails.push(await (await client.watch(job.id).result).json());
      expect(mails).toEqual([`sent to ${customer}`]);

      const file = join(cwd, 'slow');
      const slow = await post('/mail', file);
      await until(WAIT_MS, () => existsSync(`${file}.begun`));
      const draining = post('/waiting', `${file}-request`);
      await until(WAIT_MS, () => existsSync(`${file}-request.begun`));
      const stopped = service.stop('SIGTERM');
      await service.printed(/Commencing graceful shutdown/);
      writeFileSync(`${file}-request`, '');
      expect(await draining).toBe('sent to last');
      await service.printed(/waiting for 1 running job/);
      const late = await client.submit('mail/send', { to: 'late@example.com' });
      writeFileSync(file, '');
      const { stdout } = await stopped;
      expect(await client.get(slow), stdout).toMatchObject({ state: 'succeeded', attempt: 1 });
      expect(await client.get(late.jobId)).toMatchObject({ state: 'queued', attempt: 0 });
      await client.cancel(late.jobId);
    });
});
