// A reporter for vitest. Appends one line for each test file to the file that TEST_RESULTS names: the seconds that it took, its
// numbers of passed and failed tests, and its path. Appends one line for each test to the file that TEST_STATES names: its state,
// its path and its name, separated by tabs. Tests that `-t` excludes have no line.
import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

const titlesOf = (task) => (task.type === 'module' ? [] : [...titlesOf(task.parent), task.name]);

export default class Reporter {
  onTestModuleEnd(file) {
    const { collectDuration, duration } = file.diagnostic();
    const count = (state) => [...file.children.allTests(state)].length;
    const seconds = ((collectDuration + duration) / 1_000).toFixed(1);
    const path = relative(process.cwd(), file.moduleId);
    appendFileSync(process.env.TEST_RESULTS, `${seconds} ${count('passed')} ${count('failed')} ${path}\n`);

    const selected = file.project.globalConfig.testNamePattern ?? /(?:)/;
    const lines = [...file.children.allTests()]
      .filter((test) => selected.test(titlesOf(test).join(' ')))
      .map((test) => `${test.result().state}\t${path}\t${test.fullName.replace(/\s+/g, ' ')}\n`);
    appendFileSync(process.env.TEST_STATES, lines.join(''));
  }
}
