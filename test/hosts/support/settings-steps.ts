/** Steps on the Settings page of the web interface. Each one begins at the side bar. */
import type { Page } from 'playwright-core';
import { confirm } from '../browser.ts';

export async function openSettings(page: Page, tab: string): Promise<void> {
  await page.getByRole('link', { name: 'Settings', exact: true }).first().click();
  await page.getByRole('navigation', { name: 'Settings' }).getByRole('link', { name: tab }).click();
}

/** Fills in the fields of the open dialog by their labels. */
export async function fillDialog(page: Page, values: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, value] of Object.entries(values)) {
    const field = page.getByRole('dialog').getByLabel(label, { exact: true });
    if (await field.evaluate((element) => element.tagName === 'SELECT')) await field.selectOption(value);
    else await field.fill(value);
  }
}

/** Returns the secret that the open dialog shows, and closes the dialog. */
export async function takeSecret(page: Page): Promise<string> {
  const done = page.getByRole('button', { name: 'Done' });
  await done.waitFor();
  const secret = await page.locator('dialog pre').innerText();
  await done.click();
  return secret;
}

export async function addUser(page: Page, name: string, password: string, role = 'Operator'): Promise<void> {
  await openSettings(page, 'Users');
  await page.getByRole('button', { name: 'Add a user' }).click();
  await fillDialog(page, { Name: name, Password: password, 'Repeat the password': password, Role: role });
  await confirm(page, 'Add');
  await page.getByRole('cell', { name, exact: true }).waitFor();
}

export async function addToken(page: Page, name: string, role = 'Read-only'): Promise<string> {
  await openSettings(page, 'API tokens');
  await page.getByRole('button', { name: 'Create a token' }).click();
  await fillDialog(page, { Name: name, Role: role });
  await page.getByRole('button', { name: 'Create', exact: true }).click();
  return takeSecret(page);
}

export async function addWebhook(page: Page, name: string, url: string): Promise<void> {
  await openSettings(page, 'Alert targets');
  await page.getByRole('button', { name: 'Add a target' }).click();
  await fillDialog(page, { Name: name, URL: url });
  await confirm(page, 'Add');
  await page.getByRole('cell', { name, exact: true }).waitFor();
}
