import { expect, it, onTestFinished, vi } from 'vitest';
import { Functions } from '../../../../src/sdk/worker/functions.js';

it('warns once of a handler whose concurrency exceeds that of its worker', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const functions = new Functions();
  for (const [fn, concurrency] of Object.entries({ above: 10, equal: 2, open: undefined }))
    functions.set(fn, () => {}, { concurrency });
  functions.list(2);
  // An application may lower the concurrency of its worker for a time.
  functions.list(1);
  expect(warn.mock.calls).toEqual([
    [
      expect.stringContaining(
        'above: the handler has the concurrency 10, but that of the worker, 2, applies',
      ),
      { type: 'GearmeshWarning', code: 'GEARMESH_CONCURRENCY' },
    ],
  ]);
});
