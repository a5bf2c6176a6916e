import { join } from 'node:path';
import { build } from 'esbuild';
import type { Sdk } from '../sdk.js';
import { TYPESCRIPT_BUGS } from './typescript-bugs.js';

const ADAPTER = 'test/conformance/sdks/typescript-adapter.ts';

export const TYPESCRIPT: Sdk = {
  name: 'typescript',
  sources: [
    'src/shared/common',
    'src/sdk/client',
    'src/shared/model',
    'src/sdk/worker',
    'proto/gen',
    ADAPTER,
  ],
  isInstalled: () => true,
  async build(root, out) {
    const outfile = join(out, 'adapter.mjs');
    await build({
      entryPoints: [join(root, ADAPTER)],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'error',
      // CommonJS packages need `require` inside an ES module.
      banner: { js: `const require = (await import('node:module')).createRequire(import.meta.url);` },
    });
    return { command: [process.execPath, outfile] };
  },
  skips: { fork: 'Node.js does not fork' },
  bugs: TYPESCRIPT_BUGS,
  bugsInCi: ['held-leases', 'job-id', 'checksum'],
};

export const TYPESCRIPT_GRPC: Sdk = {
  ...TYPESCRIPT,
  name: 'typescript-grpc',
  build: async (root, out) => ({
    ...(await TYPESCRIPT.build(root, out)),
    environment: { GEARMESH_TRANSPORT: 'grpc' },
  }),
  bugs: {
    'slow-line': [['src/sdk/client/connection/link.ts', '...keepalive.options,', '...transport.options,']],
  },
  bugsInCi: [],
};
