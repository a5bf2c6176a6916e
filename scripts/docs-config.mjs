// Generates docs/reference/configuration.md from the table of settings. With --check, fails if the page is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const { configurationPage } = await loadTs('src/server/config/docs.ts');
writePage('docs/reference/configuration.md', configurationPage());
