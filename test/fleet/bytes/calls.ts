/** The calls of all edges, from the tables by which a node serves them. */
import { COMMANDS } from '../../../src/server/api/gearman/admin.js';
import { PACKET_TYPE, type PacketName, packetTypeName } from '../../../src/server/api/gearman/packets.js';
import { REQUESTS } from '../../../src/server/api/gearman/requests.js';
import { SUBMIT_KINDS } from '../../../src/server/api/gearman/submissions.js';
import { methodPermissions } from '../../../src/server/api/grpc/method-permissions.js';
import { ROUTES } from '../../../src/server/api/http/v1/routes.js';

export const RPC_PATHS = [...methodPermissions().keys()];
export const PACKETS = [...SUBMIT_KINDS.keys(), PACKET_TYPE.SUBMIT_JOB_SCHED, ...REQUESTS.keys()].map(
  (type) => packetTypeName(type) as PacketName,
);

/** Such as `GetJob`, `GET /v1/jobs/ID`, `GRAB_JOB` and `show jobs`. The standard services of gRPC have one name each. */
export const CALLS: ReadonlySet<string> = new Set([
  ...RPC_PATHS.map((path) => path.split('/')[path.startsWith('/gearmesh.') ? 2 : 1]!),
  ...ROUTES.map(({ method, path }) => `${method} ${path}`),
  ...PACKETS,
  ...COMMANDS.keys(),
]);
