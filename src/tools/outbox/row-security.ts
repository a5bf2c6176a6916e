import { type Database, DatabaseError } from './database.js';

/** Letters of the commands in `pg_policy`. */
const LETTERS = { SELECT: 'r', UPDATE: 'w', DELETE: 'd' } as const;
/** Two rows that share no value. A condition that depends on the row is not true for both. */
const PROBES =
  '[{}, {"function": "?", "key": "0", "payload": {}, "payload_bytes": "", "options": {}, "error": "?"}]';

/**
 * Returns a message if row-level security can hide rows of a table from these commands of the current role. Rejects with it as
 * DatabaseError if the commands reach no rows or different ones, because a row that cannot be deleted would be submitted for ever.
 */
export async function hiddenRows(
  database: Database,
  table: string,
  commands: readonly (keyof typeof LETTERS)[],
): Promise<string | undefined> {
  const [active] = await database.query<[string]>(
    'SELECT quote_ident(current_user) WHERE row_security_active($1::regclass)',
    [table],
  );
  if (active === undefined) return undefined;
  const policies = await database.query<[letter: string, isPermissive: boolean, condition: string]>(
    `SELECT polcmd, polpermissive, '(' || pg_get_expr(polqual, polrelid) || ')' FROM pg_policy
     WHERE polrelid = $1::regclass AND polqual IS NOT NULL
       AND EXISTS (SELECT FROM unnest(polroles) r WHERE CASE WHEN r = 0 THEN true ELSE pg_has_role(r, 'USAGE') END)`,
    [table],
  );
  const reached = commands.map((command) => {
    const conditions = (isPermissive: boolean): string[] =>
      policies
        .filter((one) => ['*', LETTERS[command]].includes(one[0]) && one[1] === isPermissive)
        .map((one) => one[2]);
    return [`(${['false', ...conditions(true)].join(' OR ')})`, ...conditions(false)].join(' AND ');
  });
  for (const [i, visible] of reached.entries()) {
    const probes = `json_populate_recordset(NULL::${table}, '${PROBES}') ${table.split('.').at(-1)}`;
    let cause = '';
    try {
      if ((await database.query(`SELECT FROM ${probes} WHERE ${visible}`)).length === 2) continue;
    } catch (error) {
      cause = ` (${(error as Error).message})`;
    }
    const message =
      `row-level security can hide rows of ${table} from the ${commands[i]} of the role ${active[0]}${cause}: ` +
      `run "CREATE POLICY relay ON ${table} TO ${active[0]} USING (true)", and exempt the role from restrictive policies, ` +
      'or pass --visible-rows if that is intended';
    if (cause === '' && !visible.startsWith('(false)') && reached.every((other) => other === visible))
      return message;
    throw new DatabaseError(message);
  }
  return undefined;
}
