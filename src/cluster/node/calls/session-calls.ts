import { createHash } from 'node:crypto';
import type { Random } from '../../../shared/common/random.js';
import { sessionAttachFrom, sessionOpen, sessionOpenAt } from '../../state/commands/sessions.js';
import type { Core } from '../../state/interface.js';
import { SINCE } from '../../state/levels.js';
import type { AttachSession, OpenSession, SessionPort, WorkerSession } from '../contract/interface.js';
import type { Engine } from '../engine/engine.js';
import { proposeForAnswer } from '../proposals/propose.js';
import { sessionContinues } from '../serving/session-parts.js';

const SECRET_BYTES = 16;

/** First 16 bytes of the SHA-256 of a session's secret. The replicated state contains only this digest. */
function secretDigest(secret: Uint8Array): Uint8Array {
  return createHash('sha256').update(secret).digest().subarray(0, 16);
}

/**
 * Opens a session. The session object is created while the command is applied, so that it receives assignments of the
 * same entry.
 */
export function openSession(
  engine: Engine,
  core: Core,
  random: Random,
  o: OpenSession,
  port: SessionPort,
): Promise<WorkerSession> {
  const secret = random.bytes(SECRET_BYTES);
  const fields = {
    ...o,
    host: o.host ?? '',
    secretDigest: secretDigest(secret),
    reserves: o.reserves ?? false,
  };
  const hasHost = fields.host !== '' && core.level >= SINCE.workerDrains;
  const command = hasHost ? sessionOpenAt(fields) : sessionOpen(fields);
  return proposeForAnswer(engine.proposals, command, {
    repeatable: false,
    onAbandoned: (session: WorkerSession) => session.detach(),
    result: ({ value: id, epoch }) =>
      engine.sessions.add({
        id,
        epoch,
        secret,
        namespace: o.namespace,
        port,
        lostTokens: [],
        heldTokens: [],
        credit: o.credit,
      }),
  });
}

/** Attaches a worker to its existing session. The former connection of the session ends. */
export function attachSession(
  engine: Engine,
  core: Core,
  o: AttachSession,
  port: SessionPort,
): Promise<WorkerSession> {
  const request = {
    session: o.session,
    secretDigest: secretDigest(o.secret),
    held: o.heldTokens,
  };
  // `isUndelivered` relies on this.
  if (core.session(o.session)?.reserves) engine.sessions.acknowledgeNow(o.session);
  const fenced = sessionAttachFrom({ ...request, epoch: core.session(o.session)?.epoch ?? 1 });
  return proposeForAnswer(engine.proposals, fenced, {
    explain: (error) =>
      error.code === 'WRONG_STATE' ? sessionContinues('the session was resumed in the meantime') : error,
    repeatable: false,
    onAbandoned: (session: WorkerSession) => session.detach(),
    result: ({ epoch }) => {
      // The state machine releases the leases that the worker did not list in `heldTokens`. If there are many, it releases them
      // in steps, so the session may still hold some of them here.
      const claimed = new Set(o.heldTokens);
      const held = core.heldTokens(o.session).filter((token) => claimed.has(token));
      const kept = new Set(held);
      return engine.sessions.add({
        id: o.session,
        epoch,
        secret: o.secret,
        namespace: core.session(o.session)?.namespace ?? '',
        port,
        lostTokens: o.heldTokens.filter((token) => !kept.has(token)),
        heldTokens: held,
        credit: 0,
      });
    },
  });
}
