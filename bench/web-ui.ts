/**
 * The web interface in Chromium, with a large cluster: the size of the first load, and how fast the instance
 * list is.
 */
import { randomUUID } from 'node:crypto';
import type { Browser, Page } from 'playwright-core';
import type { LabNode } from '../cli/lab/lab.ts';
import { labWeb } from '../cli/lab/web.ts';
import { launchBrowser, logIn, newVisit, settled as pageSettled } from '../test/hosts/browser.ts';
import type { BenchContext, Figure } from './figure.ts';
import { fill } from './fill.ts';
import { measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const large = { nodes: 200, instances: 4_000 };
const sizeOf = ({ quick }: BenchContext) => (quick ? { nodes: 6, instances: 300 } : large);
const user = { name: 'bench', password: randomUUID(), rights: ['admin'] };

/**
 * A script that resolves with the browser's wall clock at the first frame after the condition has become
 * true.
 */
const timeWhen = (condition: string) => `new Promise((resolve) => {
  const check = () => (${condition}) && requestAnimationFrame(() => resolve(Date.now()));
  new MutationObserver(check).observe(document, { subtree: true, childList: true, characterData: true });
  check();
})`;

/**
 * Measures the compressed size of the interface's files that the browser loads, from the login form until a
 * page is shown.
 */
async function firstLoad(context: BenchContext, browser: Browser, base: string, name: string, path: string) {
  const { page } = await newVisit(browser);
  await logIn(page, `${base}/ui/${path}`, user.name, user.password);
  await pageSettled(page);
  const size_bytes: number = await page.evaluate(`performance.getEntries()
    .filter(({ name, encodedBodySize }) => encodedBodySize && name.includes('/ui/'))
    .reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0)`);
  const series = measureSeries(context, `web-ui/first load of ${name}`, 'kB', { kind: 'below', value: 150 });
  series.add(size_bytes / 1000);
  series.emit('gzip, without the answers of the API');
  return page;
}

async function listUsable(context: BenchContext, page: Page, base: string): Promise<void> {
  const { instances } = sizeOf(context);
  const times = measureSeries(context, 'web-ui/list usable', 'ms', { kind: 'below', value: 1_000 });
  await page.addInitScript(
    `window.shown = ${timeWhen(`document.querySelector('table[aria-rowcount="${instances + 1}"]')`)}`,
  );
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    await page.goto(`${base}/ui/instances`);
    times.add(await page.evaluate('window.shown.then((time) => time - performance.timeOrigin)'));
  }
  times.emit(`from the navigation to the rows of ${instances} instances`);
}

async function scrolling(context: BenchContext, page: Page): Promise<void> {
  const times = measureSeries(context, 'web-ui/frame while scrolling', 'ms');
  const frames: number[] = await page.evaluate(`(async () => {
    const times = [];
    for (let frame = 0; frame <= 200; frame++) {
      scrollBy(0, 60);
      times.push(await new Promise(requestAnimationFrame));
    }
    scrollTo(0, 0);
    return times.slice(1).map((time, at) => time - times[at]);
  })()`);
  for (const time_ms of frames) times.add(time_ms);
  times.emit('60 pixels a frame, without a GPU');
  // Check that the rows follow the scroll bar, because the measurement would otherwise be meaningless.
  await page.evaluate('scrollTo(0, document.body.scrollHeight)');
  await page.locator(`tr[aria-rowindex="${sizeOf(context).instances + 1}"]`).waitFor();
  await page.evaluate('scrollTo(0, 0)');
  await page.locator('tr[aria-rowindex="2"]').waitFor();
}

async function changeShown(context: BenchContext, page: Page, leader: LabNode): Promise<void> {
  const times = measureSeries(context, 'web-ui/change shown', 'ms', { kind: 'below', value: 500 });
  const name = await page.locator('tbody a').first().innerText();
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const tag = `round-${round}-done`;
    await page.evaluate(`void (window.shown = ${timeWhen(`document.body.textContent.includes('${tag}')`)})`);
    const begun_ms = Date.now();
    const ops = [{ OP_ID: 'OP_TAGS_SET', kind: 'instance', name, tags: [tag] }];
    await leader.call('submit', { request_id: randomUUID(), jobs: [{ ops }] });
    times.add((await page.evaluate<number>('window.shown')) - begun_ms);
  }
  times.emit('from submitting a tag on the leader to the list on a follower');
}

export const webUi: Figure = {
  name: 'web-ui',
  summary: `the web interface with ${large.nodes} nodes and ${large.instances} instances configured`,
  root: false,
  needs: [['chromium', 'chromium']],
  usual_trials: 10,
  run: (context) =>
    withLab(
      async (lab) => {
        const { leader, followers } = await settled(lab);
        await leader.call('user.add', user);
        const { nodes, instances } = sizeOf(context);
        await fill(lab, leader, nodes, instances);
        context.say('the configuration is loaded');
        const base = (await labWeb(lab))[followers[0]!.name]!;
        await using browser = await launchBrowser();
        await (await firstLoad(context, browser, base, 'the overview', '')).close();
        const page = await firstLoad(context, browser, base, 'the instance list', 'instances');
        await listUsable(context, page, base);
        await scrolling(context, page);
        await changeShown(context, page, leader);
      },
      'kvm',
      false,
    ),
};
