import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, GearmeshError } from '../../../src/sdk/client/index.js';
import type { RealNode } from '../../support/real-cluster.js';
import { presents } from '../../support/secure-cluster.js';
import { HOLDERS, type Holder, type Token } from '../security.js';
import type { Stage } from '../stage.js';
import { alwaysAvailable, type Fault } from './fault.js';
import type { FaultKind } from './kinds.js';

const CALL_MS = 4_000;
const RETRY_MS = 300;
/** Time limit of a step. It is long because other faults may keep a node or the majority away meanwhile. */
const STEP_MS = 180_000;

/** Repeats `attempt` until it resolves, and returns true. After a timeout, reports `finding` and returns false. */
async function repeat(stage: Stage, finding: string, attempt: () => Promise<unknown>): Promise<boolean> {
  const end = stage.now() + STEP_MS;
  while (stage.isWatching) {
    try {
      await attempt();
      return true;
    } catch (error) {
      if (stage.now() > end) {
        stage.reportFinding(`${finding} within ${STEP_MS / 1_000} s: ${String(error)}`);
        break;
      }
    }
    await sleep(RETRY_MS);
  }
  return false;
}

/** Makes the present secret of the holder invalid, and gives the holder another one. Returns false after a timeout. */
type Withdraw = (stage: Stage, holder: Holder, admin: Client) => Promise<boolean>;

/** The SDK keeps the old token until a node rejects it, so the revocation hits open streams. */
const revoke: Withdraw = async (stage, holder, admin) => {
  const security = stage.security!;
  const { name } = security.tokenOf(holder);
  if (!(await repeat(stage, `the ${holder} got no new token`, () => security.issue(holder, admin))))
    return false;
  return repeat(stage, `the token ${name} was not revoked`, () =>
    admin.access.revokeToken(name).catch((error: GearmeshError) => {
      // An earlier attempt with an unknown outcome may have revoked the token.
      if (error.reason !== 'NOT_FOUND') throw error;
    }),
  );
};

/** A failed rotation is not repeated: it could still be applied later, and would then replace the newer secret. */
const rotate: Withdraw = (stage, holder, admin) =>
  stage.security!.rotate(holder, admin).then(
    () => true,
    (error: GearmeshError) => {
      stage.log(`the rotation for the ${holder} failed with ${error.reason}; revoking their token instead`);
      return revoke(stage, holder, admin);
    },
  );

/** Waits until the node rejects a withdrawn secret. Even a lagging node must not answer a linearizable read with it. */
function checkRejected(stage: Stage, node: RealNode, { name, secret }: Token): Promise<boolean> {
  const as = { ...node.credentials, token: secret };
  const client = stage.cluster.client({ only: node.name, as, timeoutMs: CALL_MS });
  return repeat(stage, `${node.name} did not reject the old secret of ${name}`, () =>
    client.queues.list({ consistency: 'linearizable' }).then(
      () => stage.reportFinding(`${node.name} accepted the old secret of ${name}`),
      (error: GearmeshError) => {
        if (error.code !== 'UNAUTHENTICATED') throw error;
      },
    ),
  ).finally(() => client.close());
}

/** Creates a fault that withdraws the secrets that the clients and the workers use. */
function withdrawing(kind: FaultKind, withdraw: Withdraw): Fault {
  const withdrawAndCheck = async (stage: Stage, holder: Holder): Promise<boolean> => {
    const old = stage.security!.tokenOf(holder);
    const admin = stage.cluster.client({ timeoutMs: CALL_MS });
    if (!(await withdraw(stage, holder, admin).finally(() => admin.close()))) return false;
    return (await Promise.all(stage.cluster.nodes.map((node) => checkRejected(stage, node, old)))).every(
      Boolean,
    );
  };
  return {
    kind,
    sequence: 'security',
    unavailableReason: alwaysAvailable,
    inject: async (stage) => ({
      description: HOLDERS.map((holder) => stage.security!.tokenOf(holder).name).join(', '),
      lastsMs: 0,
      // Everything happens in `heal`, so that each check directly follows its withdrawal.
      heal: async () =>
        (await Promise.all(HOLDERS.map((holder) => withdrawAndCheck(stage, holder)))).every(Boolean),
    }),
  };
}

/** A running node gets a new certificate and a new key. */
const RENEW: Fault = {
  kind: 'renew-cert',
  sequence: 'security',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const { secure } = stage.security!;
    const node = random.pick(stage.cluster.nodes);
    const certificate = await secure.issue(node);
    // SIGHUP would end a starting process, which has no signal handler yet.
    if (stage.isDown(node)) return null;
    secure.install(node, certificate);
    node.signal('SIGHUP');
    return {
      description: node.name,
      lastsMs: 0,
      heal: () =>
        repeat(stage, `${node.name} did not present its new certificate`, async () => {
          if (!(await presents(node.grpc, certificate)))
            throw new Error('the port presents another certificate');
        }),
    };
  },
};

export const CREDENTIAL_FAULTS: readonly Fault[] = [
  withdrawing('revoke-token', revoke),
  withdrawing('rotate-token', rotate),
  RENEW,
];
