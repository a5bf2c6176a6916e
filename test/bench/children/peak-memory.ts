/** Loaded into a command with `--import`: prints its peak resident memory when it exits. */
import { writeSync } from 'node:fs';

process.on('exit', () => writeSync(2, `peak ${process.resourceUsage().maxRSS} KiB\n`));
