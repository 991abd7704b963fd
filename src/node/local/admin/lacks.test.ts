import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NicLink } from '../../../drivers/network/types.ts';
import { aGroup, aNode, anInstance, sceneState } from '../../../ops/testing/placement-state.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { lacksOf, osProblem } from './lacks.ts';

test('a host names the links of its group, the OS of its instances and the out-of-band programs that it lacks', async () => {
  const on = (link: string) => ({
    nics: [
      { uuid: link, name: null, mac: '', ip: null, network: null, nicparams: { mode: 'bridged', link } },
    ],
  });
  const state = sceneState({
    groups: [aGroup(), aGroup({ uuid: 'far' })],
    nodes: [
      aNode('n1'),
      aNode('n2', { ndparams: { oob_program: '/there' } }),
      aNode('n3', { group: 'far', ndparams: { oob_program: '/gone' } }),
    ],
    instances: [
      anInstance('a', 'n1', on('br0')),
      anInstance('b', 'n2', on('br1')),
      anInstance('c', 'n2', on('br1')),
      anInstance('d', 'n3', on('br2')),
    ],
  });
  const check = async ({ link }: NicLink) => assert.ok(link === 'br0', `no ${link}`);
  const drivers = { network: new Map([['bridged', { check }]]), os: { list: async () => [] } };
  const measures = { isProgram: async (path: string) => path === '/there' };
  assert.deepEqual(await lacksOf({ state, node_uuid: 'u-n1', drivers, measures } as unknown as ActionWorld), {
    links: ['cannot connect instances such as b: no br1'],
    os: ['cannot install instances such as a: OS "noop" is not installed on this node; available: none'],
    oob_programs: ['/gone'],
  });
});

test('a parameter that a definition does not take is named', async () => {
  const demo = { name: 'demo', valid: true, variants: [], parameters: [{ name: 'pin' }], api_versions: [20] };
  const list = async () => [demo, { ...demo, name: 'old', api_versions: [10] }];
  const world = { drivers: { os: { list } } } as unknown as ActionWorld;
  assert.equal(await osProblem(world, 'demo', ['PIN']), null);
  assert.equal(await osProblem(world, 'old', ['any']), null);
  assert.equal(await osProblem(world, 'demo', ['pni']), 'OS "demo" has no parameter "pni"; available: pin');
});
