import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nicSpec } from '../../../drivers/testing/guest-spec.ts';
import { seedFiles } from '../guests/cloud-init.ts';
import { ordinalsIn } from './network-config.ts';

const nics = [3, 1, 2].map((ordinal) =>
  nicSpec({ mode: 'bridged', link: 'br0', mac: `aa:00:00:00:00:0${ordinal}`, place: { ordinal } }),
);
const textOf = (osparams) => seedFiles({ uuid: 'u', name: 'web', nics }, osparams)['network-config'];
const every_boot = { 'cloud-init-network': 'every-boot' };

test('NICs are named by their ordinals, and the names can be read back from both formats', () => {
  for (const osparams of [{}, every_boot])
    assert.deepEqual(
      ordinalsIn(textOf(osparams)),
      new Map(nics.map(({ mac, place }) => [mac, place.ordinal])),
    );
});

test('a NIC that is inserted before the others does not take DHCP from them', () => {
  const { ethernets } = JSON.parse(textOf(every_boot));
  assert.deepEqual(
    Object.keys(ethernets).filter((name) => ethernets[name].dhcp4),
    ['eth1'],
  );
  const { config } = JSON.parse(textOf({}));
  assert.deepEqual(
    config.filter(({ subnets }) => subnets.length > 0).map(({ name }) => name),
    ['eth1'],
  );
});
