// Generates the table of methods and roles in docs/reference/permissions.md from the protos and the tables of permissions. With
// --check, fails if the page is out of date.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { loadTs, root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const PAGE = 'docs/reference/permissions.md';
const START = '<!-- Start of the table that scripts/docs-access.mjs generates. -->';
const END = '<!-- End of the generated table. -->';
const OWN_PACKAGE = 'gearmesh.v1';

const { FILE_DESCRIPTOR_SET } = await loadTs('proto/gen/descriptors.ts');
const { PERMISSIONS } = await loadTs('src/cluster/node/contract/permissions.ts');
const { ROLES } = await loadTs('src/cluster/state/access/types.ts');
const permissions = (await loadTs('src/server/api/grpc/method-permissions.ts')).methodPermissions();

const SCOPES = {
  function: 'a grant for the function',
  cluster: 'a grant with both patterns `*`',
  caller: 'a valid credential',
};
/** Requirements that the scope of the permission does not describe completely. */
const REQUIREMENTS = {
  open: 'nothing',
  upload: 'a grant for any function',
  readStates: `${SCOPES.function}; a monitor gets [no content](../operating/security.md#the-role-monitor)`,
  readPayload: `${SCOPES.function}; a worker cannot download results`,
};

const line = (cells) => `| ${cells.join(' | ')} |`;

/** Returns one row for each permission that the methods of the service need. */
function rowsOf(file, service) {
  const fullName = `${file.package}.${service.name}`;
  const methods = new Map();
  for (const { name } of service.method) {
    const permission = permissions.get(`/${fullName}/${name}`);
    if (permission === undefined) throw new Error(`${fullName}/${name} is missing in method-permissions.ts`);
    methods.set(permission, [...(methods.get(permission) ?? []), `\`${name}\``]);
  }
  return [...methods].map(([permission, names]) => {
    const rule = PERMISSIONS[permission];
    const mayCall = (role) => permission === 'open' || role === 'admin' || rule.roles.includes(role);
    return line([
      `\`${file.package === OWN_PACKAGE ? service.name : fullName}\``,
      names.join(', '),
      ...ROLES.map((role) => (mayCall(role) ? 'yes' : '–')),
      REQUIREMENTS[permission] ?? SCOPES[rule.scope],
    ]);
  });
}

const files = fromBinary(FileDescriptorSetSchema, Buffer.from(FILE_DESCRIPTOR_SET, 'base64')).file;
const head = ['service', 'methods', ...ROLES, 'needs'];
const table = [
  line(head),
  `|${'---|'.repeat(head.length)}`,
  ...files.flatMap((file) => file.service.flatMap((service) => rowsOf(file, service))),
];

const page = readFileSync(join(root, PAGE), 'utf8');
const from = page.indexOf(START);
const to = page.indexOf(END, from);
if (from < 0 || to < 0) throw new Error(`${PAGE} must contain the lines "${START}" and "${END}"`);
writePage(PAGE, `${page.slice(0, from)}${START}\n\n${table.join('\n')}\n\n${page.slice(to)}`);
