/** A worker whose handler does nothing. Its arguments are the function and the concurrency. */
import { Worker } from '../../../src/sdk/worker/index.js';

await new Worker({ concurrency: Number(process.argv[3]) }).handle(process.argv[2]!, () => {}).run();
