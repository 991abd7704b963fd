/**
 * `npm run docs:screenshot` renews the README's picture of the web interface. It starts a lab with simulated
 * guests, opens an instance in Chromium, and removes the lab again.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { labWeb } from '../../cli/lab/web.ts';
import { cliOk, type Lab, withLab } from '../../test/cluster/support.ts';
import { launchBrowser, logIn, newVisit, no_browser, settled } from '../../test/hosts/browser.ts';

const path = join(import.meta.dirname, '../../docs/images/web-interface.png');

/** The graphs are empty until the guest has run for a while. */
const history_ms = 180_000;

const commands: readonly string[] = [
  'network add --network 10.20.0.0/24 --gateway 10.20.0.1 lan',
  'network connect lan',
  'instance add -n n2 -t sharedfile -s 1G -B memory=256,vcpus=2 -o noop --net 0:network=lan,ip=pool web1',
  'tag add instance web1 prod web',
  'instance migrate -f -n n3 web1',
];

async function takeScreenshot(lab: Lab): Promise<void> {
  const password = crypto.randomUUID();
  await lab.node('n1').call('user.add', { name: 'alice', password, rights: ['admin'] });
  const origin = (await labWeb(lab))['n1'];
  await using browser = await launchBrowser();
  const { page } = await newVisit(browser);
  await page.setViewportSize({ width: 1180, height: 740 });
  await logIn(page, `${origin}/ui/instances/web1`, 'alice', password);
  await page.locator('.graph-legend').getByText('peak').first().waitFor();
  await settled(page);
  await page.screenshot({ path, animations: 'disabled' });
}

async function main(): Promise<void> {
  // The lab's processes would outlive this one, so Ctrl-C must lead to the clean-up.
  const interrupt = new AbortController();
  process.once('SIGINT', () => interrupt.abort());
  await using cleanup = new AsyncDisposableStack();
  const lab = await withLab({ after: (clean) => cleanup.defer(clean) }, { lease: 'default' });
  for (const command of commands) await cliOk(lab, 'n1', command.split(' '));
  console.log(`Collecting data for the graphs for ${history_ms / 1000} s.`);
  await sleep(history_ms, undefined, { signal: interrupt.signal });
  await takeScreenshot(lab);
  console.log(`Wrote ${path}.`);
}

if (no_browser) {
  console.error(`The screenshot ${no_browser}.`);
  process.exitCode = 1;
} else await main();
