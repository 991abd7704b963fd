import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Run } from '../run.ts';
import { testBridges } from './bridges.ts';

async function runWith(answers, settings = {}) {
  const defaults = { nics: true, nic_params: {}, disk_params: {}, hvparams: {} };
  const run = new Run({ terminal: { err: () => undefined } }, { ...defaults, ...settings });
  const asked = [];
  run.ask = (call) =>
    call({
      async call(_method, { node, nic }) {
        asked.push(nic);
        return answers[node] instanceof Error ? Promise.reject(answers[node]) : answers[node];
      },
    });
  await testBridges(
    run,
    Object.keys(answers).map((name) => ({ name })),
  );
  return {
    results: run.results.map(({ nodes, error }) => [nodes.join(), error]),
    skipped: run.skipped,
    asked,
  };
}

const works = { bridge: 'br0', state: 'works', reason: '' };

test('a host fails if one of its bridges does, or if it does not answer', async () => {
  const fails = { bridge: 'br1', state: 'fails', reason: 'bridge "br1" is down' };
  const { results } = await runWith({ n1: [works], n2: [works, fails], n3: new Error('no answer') });
  assert.deepEqual(Object.fromEntries(results), {
    n1: null,
    n2: 'bridge "br1" is down; check the cable, the switch and the VLAN of its uplink',
    n3: 'no answer',
  });
});

test('a bridge that cannot be checked is listed as not tested, and neither passes nor fails', async () => {
  const unknown = { bridge: 'br0', state: 'unknown', reason: 'no other node could test it' };
  const { results, skipped } = await runWith({ n1: [unknown], n2: [unknown], n3: null });
  assert.deepEqual(results, []);
  assert.deepEqual(skipped, [
    'bridge "br0" of n1, n2, because no other node could test it',
    'the bridges of n3, because an agent runs an older release',
  ]);
});

test('the bridge check uses the given link and VLAN, and is left out if guests have no NICs', async () => {
  const nic_params = { link: 'br1', vlan: 10, mac: 'generate' };
  assert.deepEqual((await runWith({ n1: [works] }, { nic_params })).asked, [{ link: 'br1', vlan: '10' }]);
  assert.deepEqual((await runWith({ n1: [works] }, { nics: false })).asked, []);
});
