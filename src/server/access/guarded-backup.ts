import type { BackupApi } from '../../cluster/node/contract/backup.js';
import type { CallOptions } from '../../cluster/node/contract/interface.js';
import type { Guard } from './guard.js';

export function guardedBackup(guard: Guard): BackupApi {
  const { backup } = guard.node;
  return {
    readState: (call) => whilePermitted(guard, call, (audited) => backup.readState(audited)),
    readLog: (from, call) =>
      whilePermitted(guard, call, (audited) => backup.readLog(from, { ...call, ...audited })),
    readBlob: (ref, call) => whilePermitted(guard, call, (audited) => backup.readBlob(ref, audited)),
  };
}

/** Checks the permission before the read, and again for each part. */
async function* whilePermitted<T>(
  guard: Guard,
  call: CallOptions,
  read: (audited: CallOptions) => AsyncIterable<T>,
): AsyncIterable<T> {
  const { judge } = guard;
  const check = () => judge.check('backUp');
  for await (const part of await guard.audited(check, call, async (audited) => read(audited))) {
    judge.enforceAgain(check());
    yield part;
  }
}
