/** Goal: the client for Ruby creates each job once, keeps to its signatures, and is safe with forks, TLS and wrong settings. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { SecureCluster } from '../../support/secure-cluster.js';
import { Application, install, LACKS_RUBY, outputOf } from './application.js';
import { eventually } from './eventually.js';

let cluster: RealCluster;

describe.skipIf(!REQUIRED && LACKS_RUBY)('the client for Ruby', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1, flags: ['--limits-blob-bytes-max', '2MiB'] });
    await install(cluster);
  });
  afterAll(() => cluster?.remove());

  it('submits plain jobs, and rejects values that would change', async (test) => {
    const app = new Application(cluster, test);
    const output = await app.evalPlain(`
      Gearmesh.submit("a/ü", { file: "ü.png", sizes: [1, nil] }, key: "a+b c", delay: 3600, priority: :low, meta: { order: 17 })
      Gearmesh.submit("bytes", "\\xFF".b, content_type: "image/png", at: Time.utc(2030))
      [{ at: [Time.now] }, { 1 => 2 }, { a: 1, "a" => 2 }, Float::NAN, "\\xFF", [].tap { _1 << _1 }, "x" * 3_000_000].each do |input|
        Gearmesh.submit("f", input)
      rescue ArgumentError, Gearmesh::Error => e
        puts e.message
      end`);
    expect(output.trim().split('\n')).toEqual(
      [
        'input.at[0] is a Time',
        'as its keys',
        'as its keys',
        'NaN',
        'as JSON',
        'itself',
        'PAYLOAD_TOO_LARGE',
      ].map((text) => expect.stringContaining(text)),
    );
    const jobs = await app.jobs();
    expect(jobs).toMatchObject([
      { function: 'a/ü', key: 'a+b c', state: 'scheduled', priority: 'low', metadata: { order: '17' } },
      { function: 'bytes', contentType: 'image/png', payloadSize: 1, dueAt: new Date('2030-01-01Z') },
    ]);
    const payload = `http://${cluster.node('n1').http}/v1/jobs/${jobs[0]!.id}/payload`;
    const response = await fetch(`${payload}?namespace=${app.environment.GEARMESH_NAMESPACE}`);
    expect(await response.json()).toEqual({ file: 'ü.png', sizes: [1, null] });
  });

  it('creates one job if a response is lost, and reports the doubt if all are', async (test) => {
    const app = new Application(cluster, test);
    let losses = 2;
    const server = createServer((socket) => {
      const node = connect(Number(cluster.node('n1').http.split(':')[1]), '127.0.0.1').on('error', () => {});
      socket.on('error', () => {}).pipe(node);
      if (losses-- > 0) node.once('data', () => socket.destroy());
      else node.pipe(socket);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    test.onTestFinished(() => void server.close());
    const url = `gearmesh://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const id = await app.evalPlain(`print Gearmesh::Client.new("${url}?timeout=60").submit("f")`);
    expect((await app.jobs()).map((job) => job.id)).toEqual([id]);
    losses = Infinity;
    const failure = `begin; Gearmesh::Client.new("${url}?timeout=1").submit("f"); rescue Gearmesh::Error => e; p e.maybe_applied?; end`;
    expect(await app.evalPlain(failure)).toBe('true\n');
    await eventually(() => app.jobs()).toHaveLength(2);
  });

  it.for([-2 * 86_400, 3_600])('submits with a clock that is wrong by %i s', async (seconds, test) => {
    const app = new Application(cluster, test);
    const clock = `def Time.now = at(Process.clock_gettime(Process::CLOCK_REALTIME) + ${seconds})`;
    const id = await app.evalPlain(`${clock}; print Gearmesh.submit("f")`);
    expect((await app.jobs()).map((job) => job.id)).toEqual([id]);
  });

  it('gives each thread and each forked child the id of its own job', async (test) => {
    const app = new Application(cluster, test);
    const output = await app.evalPlain(`
      $stdout.sync = true
      def submit(key) = $stdout.write("#{key} #{Gearmesh.submit("f", key:)}\\n")
      def burst(name) = Array.new(4) { |t| Thread.new { 10.times { |n| submit("#{name}-#{t}-#{n}") } } }.each(&:join)
      burst("before")
      3.times { |child| fork { burst(child) } }
      burst("after")
      exit Process.waitall.all? { _2.success? }`);
    const jobs = (await app.jobs()).map(({ key, id }) => `${key} ${id}`);
    expect(jobs).toHaveLength(200);
    expect(output.trim().split('\n').sort()).toEqual(jobs.sort());
  });

  it('keeps to its signatures', async (test) => {
    const app = new Application(cluster, test);
    const classes = 'Gearmesh,Gearmesh::Client,Gearmesh::Error,Gearmesh::PermanentError';
    Object.assign(app.environment, {
      RUBYOPT: '-rbundler -rrbs/test/setup',
      RBS_TEST_TARGET: classes,
      RBS_TEST_OPT: `-I ${join(ROOT, 'sdk/ruby/sig')}`,
      RBS_TEST_LOGLEVEL: 'error',
    });
    await app.evalPlain(`
      Gearmesh.client = Gearmesh::Client.new
      Gearmesh.submit(:echo, { a: [1] }, key: "k")
      Gearmesh.client.submit("refuse", "text", content_type: "text/plain")
      begin; Gearmesh.submit("f", priority: "urgent"); rescue Gearmesh::Error => e; [e.reason, e.maybe_applied?, e.temporary?]; end`);
    app.workPlain();
    await eventually(() => app.histories()).toEqual(['succeeded 1', 'failed 1 NO_ORDER']);
    await expect(app.evalPlain('Gearmesh.submit(1)')).rejects.toThrow('RBS::Test::Tester::TypeError');
  });

  it('verifies the node, and uses a token or a certificate', async (test) => {
    const secure = await SecureCluster.start({ nodes: 1 });
    test.onTestFinished(() => secure.remove());
    const app = new Application(cluster, test);
    const permits = (['submitter', 'worker'] as const).map((role) => ({ role, namespace: 'default' }));
    const file = secure.certificates.write('ruby.token', `${await secure.token('ruby', permits)}\n`);
    const { certFile, keyFile } = await secure.ca.client('ruby');
    const url = `gearmesh+tls://${secure.cluster.node('n1').http}`;
    const submit = (variables: object, code = 'Gearmesh.submit("repeat", 2000)'): Promise<string> => {
      Object.assign(app.environment, variables);
      return app.evalPlain(`print ${code}`);
    };
    const untrusted = { GEARMESH_URL: `${url}?timeout=1`, GEARMESH_NAMESPACE: undefined };
    await expect(submit(untrusted)).rejects.toThrow('certificate verify failed');
    const trusted = { GEARMESH_URL: url.replace('+tls', ''), GEARMESH_TLS_CA: secure.ca.certFile };
    await expect(submit(trusted)).rejects.toThrow('UNAUTHENTICATED');
    await expect(outputOf(app.workPlain())).rejects.toThrow(/exit code 1: .*UNAUTHENTICATED/s);
    const certificate = { GEARMESH_CLIENT_CERT: certFile, GEARMESH_CLIENT_KEY: keyFile };
    await expect(submit(certificate)).rejects.toThrow(/PERMISSION_DENIED.*ruby/);
    const token = { GEARMESH_CLIENT_CERT: '', GEARMESH_CLIENT_KEY: '', GEARMESH_TOKEN_FILE: file };
    const id = await submit(token);
    const own = `Gearmesh::Client.new("${url}?ca=${secure.ca.certFile}").submit("f")`;
    await expect(submit({}, own)).rejects.toThrow('UNAUTHENTICATED');
    app.workPlain();
    const client = secure.cluster.client();
    test.onTestFinished(() => client.close());
    await eventually(async () => (await client.get(id)).state).toBe('succeeded');
  });

  it('refuses wrong settings, without quoting them', async (test) => {
    const app = new Application(cluster, test);
    const cases = {
      'http://localhost': 'must have the form',
      'gearmesh://secret@localhost': 'a token belongs in GEARMESH_TOKEN',
      'gearmesh://localhost?tokn=secret': 'unknown option',
      'gearmesh://localhost?namespace=': 'namespace must not be empty',
      'gearmesh://localhost?lease=30s': 'lease must be a whole number of seconds',
      'gearmesh://localhost?token_file=secret': 'must name a readable file',
      'gearmesh://localhost?cert=Gemfile&key=Gemfile': 'needs its key, and TLS',
      'gearmesh://node.invalid?token=secret': 'not sent in plain text',
      '': 'GEARMESH_ENDPOINT names gRPC ports',
    };
    Object.assign(app.environment, { GEARMESH_URL: '', GEARMESH_ENDPOINT: cluster.endpoints.join() });
    const output = await app.evalPlain(`
      ${JSON.stringify(Object.keys(cases))}.each do |url|
        Gearmesh::Client.new(url.empty? ? nil : url)
      rescue Gearmesh::ConfigurationError => e
        puts e.message
      end
      p Gearmesh::Client.new("gearmesh://localhost?token=secret")`);
    expect(output.trim().split('\n')).toEqual(
      [...Object.values(cases), 'Client'].map((text) => expect.stringContaining(text)),
    );
    expect(output).not.toContain('secret');
  });
});
