import type { Log } from '../../../shared/base/log.js';
import type { BackupApi } from '../contract/backup.js';
import { auditRequest } from './audit.js';
import type { Running } from './running.js';

/** State and log contain all payloads, so their reads enter the audit log. */
export function backupCalls(requireOpen: () => Running, log: Log): BackupApi {
  return {
    readState(call) {
      const running = requireOpen();
      auditRequest(running, log, call, { action: 'backup.read-state', target: {} });
      return running.engine.archive.readState(call);
    },
    readLog(from, call) {
      const running = requireOpen();
      auditRequest(running, log, call, { action: 'backup.read-log', target: { from } });
      return running.engine.archive.readLog(from, call);
    },
    readBlob: (ref, call) => requireOpen().engine.archive.readBlob(ref, call),
  };
}
