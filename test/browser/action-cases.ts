/** The tests that each action must pass. */
import { beforeAll, describe, expect, test } from 'vitest';
import { everyNth } from '../support/tier.js';
import { PATIENT, paste, type Stage } from './stage.js';
import { DESKTOP, LOOKS } from './tab.js';

export interface Case {
  readonly name: string;
  readonly button: string;
  readonly confirmation: 'none' | 'dialog' | 'typed';
  /** Creates an object for the function `fn`, and opens its page. Returns a check whether the action was applied. */
  readonly prepare: (fn: string) => Promise<() => Promise<boolean>>;
}

/** The themes and widths are the outer loop, because each change of them lays out and paints the whole page. */
export function testActions(stage: Stage, cases: readonly Case[]): void {
  describe.each(LOOKS)('at $width px, $theme', (look) => {
    // Outside the long tier, each action has one of the looks, and each look at least one action.
    const share = everyNth(cases, Math.min(LOOKS.length, cases.length), LOOKS.indexOf(look));
    beforeAll(() => stage.tab.look(look));

    test.each(share)('$name works', async ({ name, button, confirmation, prepare }) => {
      const { tab } = stage;
      const fn = `${name}-${look.width}-${look.theme}`;
      const isApplied = await prepare(fn);
      expect(await isApplied()).toBe(false);
      const before = tab.asks;
      await tab.button(button, 'main').first().click();
      if (confirmation === 'typed') {
        await tab.page.keyboard.type('x\n');
        expect(await tab.button(button, 'dialog').isDisabled()).toBe(true);
        await tab.page.getByLabel('to confirm').fill(fn);
      }
      if (confirmation !== 'none') {
        await tab.inspect(`action-${name}`, 'dialog');
        expect(tab.asks).toBe(before);
        await tab.button(button, 'dialog').click();
      }
      await tab.shows(/\w/, '.outcome:has(.good)');
      expect(await isApplied()).toBe(true);
      if (confirmation === 'none') await tab.inspect(`action-${name}`, '.outcomes');
      expect(tab.asks).toBe(before + 1);
    });
  });

  describe('for a name that needs quotes', () => {
    beforeAll(() => stage.tab.look(DESKTOP));

    test.each(cases)(
      '$name has a command that does the same',
      async ({ name, button, confirmation, prepare }) => {
        const { tab } = stage;
        const isApplied = await prepare(`-it's$HOME"*;${name}`);
        await tab
          .button(confirmation === 'none' ? 'Show as commands' : button, 'main')
          .first()
          .click();
        const line = await tab.copyCommand(
          confirmation === 'none'
            ? `dialog .labelled:has(small:text-matches("^${button.split(' ')[0]}"))`
            : 'dialog',
        );
        await tab.button(confirmation === 'none' ? 'Close' : 'Go back').click();
        expect(await isApplied()).toBe(false);
        const { code, stderr } = await paste(line, { GEARMESH_NAMESPACE: 'another' }).ended;
        expect(code, `${line}\n${stderr}`).toBe(0);
        await expect.poll(isApplied, PATIENT).toBe(true);
      },
    );
  });
}
