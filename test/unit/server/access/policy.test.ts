import { expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { AccessFixture } from './fixture.js';

it('warns when a node stops enforcing, but not when it begins', async () => {
  const warn = vi.fn();
  const f = await AccessFixture.create({ insecure: true, log: { ...SILENT_LOG, warn } });
  await f.settled(f.admin.change('setEnforced', { enforced: true }, {}));
  expect(f.gate(f.leader).mode).toBe('enforce');
  expect(warn).not.toHaveBeenCalled();
  await f.settled(f.admin.change('setEnforced', { enforced: false }, {}));
  expect(f.gate(f.leader).mode).toBe('count');
  expect(warn.mock.calls).toEqual([['access.mode', { mode: 'count' }, 'count']]);
});
