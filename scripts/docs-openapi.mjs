// Generates docs/reference/openapi.json from the routes of the HTTP API. With --check, fails if the file is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const { openApiText } = await loadTs('src/server/api/http/v1/openapi/document.ts');
writePage('docs/reference/openapi.json', openApiText());
