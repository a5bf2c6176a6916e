// A reporter for vitest. Appends one line for each test file to the file that TEST_RESULTS names: the seconds that it took, its
// numbers of passed and failed tests, and its path.
import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

export default class Reporter {
  onTestModuleEnd(file) {
    const { collectDuration, duration } = file.diagnostic();
    const count = (state) => [...file.children.allTests(state)].length;
    const seconds = ((collectDuration + duration) / 1_000).toFixed(1);
    const path = relative(process.cwd(), file.moduleId);
    appendFileSync(process.env.TEST_RESULTS, `${seconds} ${count('passed')} ${count('failed')} ${path}\n`);
  }
}
