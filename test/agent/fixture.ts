import { afterAll, beforeAll, onTestFinished, type TestContext } from 'vitest';
import type { Client, JobFailedError, PayloadInput, SubmitOptions } from '../../src/sdk/client/index.js';
import { RealCluster, type RealClusterOptions } from '../support/real-cluster.js';
import { Host, ONCE } from './host.js';

/** One cluster and its client for the tests of a `describe`. */
export class Fixture {
  cluster!: RealCluster;
  client!: Client;

  constructor(options: RealClusterOptions = {}) {
    beforeAll(async () => {
      this.cluster = await RealCluster.start({ nodes: 1, ...options });
      this.client = this.cluster.client({ timeoutMs: 60_000 });
    });
    afterAll(async () => {
      await this.client?.close();
      await this.cluster?.remove();
    });
  }

  /** Returns a host that is removed after the current test. A concurrent test must pass the hook of its own context. */
  host(onFinished: TestContext['onTestFinished'] = onTestFinished): Host {
    const host = new Host(this.cluster.endpoints);
    onFinished(async ({ task }) => {
      if (task.result?.state === 'fail') process.stderr.write(host.log.slice(-4_000));
      await host.remove();
    });
    return host;
  }

  /** Returns the result of a job that must succeed in its first attempt. */
  async text(name: string, payload: PayloadInput = '', options: SubmitOptions = {}): Promise<string> {
    return (await this.client.run(name, payload, { ...ONCE, ...options }).result).text();
  }

  /** Returns the error of a job that must fail. It may have two attempts. */
  failure(name: string, payload: PayloadInput = '', options: SubmitOptions = {}): Promise<JobFailedError> {
    return this.text(name, payload, { retry: { maxAttempts: 2, initialBackoffMs: 1 }, ...options }).then(
      (text) => Promise.reject(new Error(`the job succeeded: ${text}`)),
      (error: JobFailedError) => error,
    );
  }
}
