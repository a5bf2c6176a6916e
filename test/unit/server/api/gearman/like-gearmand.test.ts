import { afterEach, describe, expect, it } from 'vitest';
import { jobView } from '../grpc/fake-node.js';
import { created, GatewayFixture } from './gateway-fixture.js';

/** Goal: the gateway reproduces small details of gearmand on which clients rely. */
describe('compatibility with gearmand', () => {
  let fixture: GatewayFixture;
  afterEach(() => fixture.close());

  async function open(options: ConstructorParameters<typeof GatewayFixture>[0] = {}) {
    fixture = new GatewayFixture(options);
    await fixture.server.listen();
    return fixture.open();
  }

  it('a client id with spaces is one column in the list of workers', async () => {
    const raw = await open();
    raw.send('SET_CLIENT_ID', 'my worker 1').send('CAN_DO', 'f');
    expect(await raw.text('workers', 'list')).toMatch(/ my_worker_1 : f\n/);
    expect(await raw.packetsSoFar()).toEqual([]);
  });

  it('a time in milliseconds is refused with the reason', async () => {
    const raw = await open();
    fixture.node.submitAnswer = async (specs) => specs.map((_, i) => created(i + 1));
    await raw.submit('SUBMIT_JOB_EPOCH', 'f', '', '253402300799', 'x');
    const refusal = await raw.send('SUBMIT_JOB_EPOCH', 'f', '', '1797925101000', 'x').expect('ERROR');
    expect(refusal).toMatch(/^INVALID_ARGUMENT\0the time 1797925101000 .* not in milliseconds$/);
  });

  it.each([
    [true, 'WORK_EXCEPTION'],
    [false, 'WORK_FAIL'],
  ] as const)(
    'with the setting `exceptions` = %s, a client that has not requested exceptions gets %s',
    async (exceptions, name) => {
      const raw = await open({ exceptions });
      fixture.node.submitAnswer = async (specs) => specs.map((_, i) => created(i + 1));
      await raw.submit('SUBMIT_JOB', 'f', '', 'x');
      await fixture.node.until(() => fixture.node.watchers.length > 0);
      const [watcher] = fixture.node.watchers;
      const error = { code: 'WORK_EXCEPTION', message: 'm', details: Buffer.from('boom') };
      watcher!.state('ended', jobView({ state: 'failed', error }));
      await raw.expect(name);
    },
  );
});
