import { noteBackup, noteFollow } from '../../state/commands/backups.js';
import type { FieldsOf } from '../../state/commands/declare.js';
import { resumeRestored } from '../../state/commands/pauses.js';
import { onCluster } from './operation.js';

export const BACKUP_OPERATIONS = {
  noteBackup: onCluster({
    permission: 'backUp',
    // A continuous backup calls this every minute, which would displace all other audit records.
    action: null,
    repeatable: 'same effect',
    plan: (note: FieldsOf<typeof noteBackup> & { readonly isOfLog?: boolean }) => ({
      command: note.isOfLog ? noteFollow(note) : noteBackup(note),
    }),
  }),
  resumeRestored: onCluster({
    permission: 'administer',
    action: 'queue.resume-restored',
    repeatable: 'same effect',
    plan: (request: object) => ({ command: resumeRestored(request) }),
  }),
};
