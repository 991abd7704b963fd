import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StateView } from '../../../../config/api.ts';
import { default_site_settings } from '../../../../config/sites/apply-site.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { CallRefused, type SiteLinkDriver } from '../../../../drivers/site-link/types.ts';
import { RequestScheduler } from '../../../base/api/request-scheduler.ts';
import type { SiteWorld } from '../types.ts';
import { createPacer } from './bandwidth.ts';
import { createSiteClient } from './client.ts';
import { createLinkService } from './service.ts';

const site: Site = {
  ...default_site_settings,
  name: 'dr',
  target: 'site-dr',
  addresses: ['a:1', 'b:1'],
  cluster_uuid: 'other',
  key: 'secret',
  ctime: 0,
};
const key = { secret: 'secret', server: 'own' };
const reports = { replicas: [] };

function worldOf(sites: readonly Site[], changes: object = {}): SiteWorld {
  return {
    env: { after: () => () => undefined, now_ms: () => 0, wall_s: () => 0 },
    state: { list: () => sites, get: () => sites[0] },
    unseal: (text: string) => text,
    catchUp: async () => undefined,
    requests: new RequestScheduler({ after: () => () => undefined, now_ms: () => 0 }),
    ...changes,
  } as unknown as SiteWorld;
}

function clientOf(sites: readonly Site[], answer: (address: string) => Promise<unknown>) {
  const dialed: string[] = [];
  const connect: SiteLinkDriver['connect'] = async (address) => {
    dialed.push(address);
    const ended = Promise.withResolvers<never>();
    let is_open = true;
    return {
      call: () => Promise.race([answer(address), ended.promise]),
      isOpen: () => is_open,
      close() {
        is_open = false;
        ended.reject(new Error('closed'));
      },
    };
  };
  return { dialed, ...createSiteClient(worldOf(sites, { drivers: { site_link: { connect } } })) };
}

test('a site may make only the valid calls of the protocol, and only while it is paired and not paused', async () => {
  const sites = [site];
  const { answer } = createLinkService(worldOf(sites), { exchange: async () => reports });
  assert.deepEqual(await answer(key, 'exchange', reports), reports);
  await assert.rejects(answer(key, 'exchange', { replicas: 1 }), /invalid parameters.*replicas/);
  for (const name of ['submit', 'constructor', 'pair'])
    await assert.rejects(answer(key, name, {}), /there is no call/);
  sites[0] = { ...site, cluster_uuid: null };
  await assert.rejects(answer(key, 'exchange', reports), /only pairing/);
  sites[0] = { ...site, paused: true };
  await assert.rejects(answer(key, 'exchange', reports), /paused/);
  sites.pop();
  await assert.rejects(answer(key, 'exchange', reports), /no longer valid/);
});

test('calls move on from a node that has died or has no leader, and stay with the next one', async () => {
  const fail = (): Promise<never> => Promise.reject(new Error('gone'));
  const leaderless = createLinkService(worldOf([site], { catchUp: fail }), {});
  for (const first of [fail, () => leaderless.answer(key, 'exchange', reports)]) {
    const { ask, dialed } = clientOf([site], async (address) => (address === 'a:1' ? first() : reports));
    await ask('dr', 'exchange', reports);
    await ask('dr', 'exchange', reports);
    assert.deepEqual(dialed, ['a:1', 'b:1']);
  }
});

test('a refusal is not repeated, and an invalid answer is an error', async () => {
  const { ask, dialed } = clientOf([site], () => Promise.reject(new CallRefused('no')));
  await assert.rejects(ask('dr', 'exchange', reports), /site dr answered: no/);
  assert.deepEqual(dialed, ['a:1']);
  await assert.rejects(clientOf([site], async () => 7).ask('dr', 'exchange', reports), /invalid answer/);
});

test('pausing a site ends the calls that are under way', { timeout: 10_000 }, async () => {
  const sites = [site];
  const { ask, wake } = clientOf(sites, () => {
    sites[0] = { ...site, paused: true };
    wake();
    return new Promise(() => undefined);
  });
  await assert.rejects(ask('dr', 'exchange', reports), /is paused/);
});

test('the nodes that are sending share the bandwidth of the site', () => {
  function msPerMegabyte(...nodes: readonly string[]): number {
    const steps = nodes.map((node) => ({ node, status: 'open', verb: 'replica.send', args: {} }));
    const pace = createPacer({ list: () => steps, get: () => ({ site: 'dr' }) } as unknown as StateView);
    const first_ms = pace({ ...site, bandwidth_mbit: 8 }, 1e6, 0);
    return pace({ ...site, bandwidth_mbit: 8 }, 1e6, 0) - first_ms;
  }
  assert.equal(msPerMegabyte('n1', 'n1'), 1_000);
  assert.equal(msPerMegabyte('n1', 'n2'), 2_000);
});
