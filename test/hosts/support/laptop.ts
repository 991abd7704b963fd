/** Drives the web interface as a logged-in user with a laptop screen of 1366 by 768 pixels. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Browser } from 'playwright-core';
import { labWeb } from '../../../cli/lab/web.ts';
import { cliOk, type Lab } from '../../cluster/support.ts';
import { axeFindings, confirm, launchBrowser, logIn, newVisit, settled } from '../browser.ts';
import { fillDialog } from './settings-steps.ts';

const password = 'correct horse battery';
const screenshots = process.env['SKEIN_TEST_SHOTS'];

export async function withBrowser(t: TestContext): Promise<Browser> {
  const browser = await launchBrowser();
  t.after(() => browser.close());
  return browser;
}

export async function openLaptop(browser: Browser, lab: Lab, user = 'alice', rights = ['admin']) {
  await lab.node('n1').call('user.add', { name: user, password, rights });
  const { page, problems } = await newVisit(browser);
  const base = `${(await labWeb(lab))['n1']}/ui`;
  await page.setViewportSize({ width: 1366, height: 768 });
  await logIn(page, `${base}/`, user, password);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  async function inspect(name: string): Promise<void> {
    if (screenshots) await page.screenshot({ path: join(screenshots, `${name}.png`) });
    assert.deepEqual([...problems, ...(await axeFindings(page))], []);
  }
  return {
    page,
    button,
    inspect,
    run: (line: string) => cliOk(lab, 'n1', line.split(' ')),
    open: (path: string) => page.goto(`${base}/${path}`).then(() => settled(page)),
    link: (name: string) => page.getByRole('link', { name, exact: true }),
    field: (label: string) => page.getByLabel(label, { exact: true }),
    sees: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    /** Opens a dialog, fills it in and submits it. */
    async act(opener: string, verb: string, values: Record<string, string> = {}): Promise<void> {
      await button(opener).click();
      await fillDialog(page, values);
      await inspect(`dialog-${opener.toLowerCase().match(/\w+/g)!.join('-')}`);
      await confirm(page, verb);
    },
  };
}
