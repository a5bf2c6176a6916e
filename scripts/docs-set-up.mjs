// Generates the JSON Schema of the file of `gearmesh apply`. With --check, fails if the file is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const { SET_UP_SCHEMA } = await loadTs('src/tools/cli/set-up/file.ts');
writePage('docs/reference/set-up.schema.json', `${JSON.stringify(SET_UP_SCHEMA, null, 2)}\n`);
