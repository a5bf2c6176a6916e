// Generates docs/reference/cli.md from the definitions of the commands. With --check, fails if the page is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const { cliPage } = await loadTs('src/tools/cli/docs.ts');
writePage('docs/reference/cli.md', await cliPage());
