import assert from 'node:assert/strict';
import test from 'node:test';
import { nicSpec } from '../testing/guest-spec.ts';
import { inNamespaces } from '../testing/in-namespace.ts';
import { createBridgedNetworkDriver } from './bridged.ts';
import { interfaceExists, listed } from './host-commands.ts';
import { ifbName } from './rate-limit.ts';
import { tapName } from './tap.ts';
import { said } from './testing/guest.ts';

async function bitsOf(device: string): Promise<number | undefined> {
  if (!(await interfaceExists(device))) return undefined;
  const qdiscs = await listed<{ kind: string; options: { rate: number } }>(
    'tc',
    'qdisc',
    'show',
    'dev',
    device,
  );
  const found = qdiscs.find(({ kind }) => kind === 'tbf');
  return found && found.options.rate * 8;
}

const limitsOf = async (ifname: string) => [
  await bitsOf(ifbName(ifname, 'in')),
  await bitsOf(ifbName(ifname, 'out')),
];
const redirects = async (ifname: string) =>
  (await said(`tc filter show dev ${ifname} ingress`)).match(/Redirect to device \S+\)/g) ?? [];

await inNamespaces(import.meta.url, ['tc'], () => {
  const driver = createBridgedNetworkDriver({ onWarning: assert.fail });
  const nic = nicSpec({ mode: 'bridged', link: 'br0', rates: { in_bit_s: 64e3, out_bit_s: 100e9 } });

  test('limits come with the tap, change on it, and go with it', async () => {
    const tap = tapName(nic.uuid);
    await said('ip link add br0 type bridge');
    await driver.check(nic);
    await driver.up('web1', { ...nic, queues: 2 }, []);
    assert.deepEqual(await limitsOf(tap), [64e3, 100e9]);
    await driver.limit!(tap, { out_bit_s: 2e6 });
    assert.deepEqual(await limitsOf(tap), [undefined, 2e6]);
    await said(`ip link del ${ifbName(tap, 'out')}`);
    await driver.limit!(tap, { out_bit_s: 2e6 });
    assert.deepEqual(await redirects(tap), [`Redirect to device ${ifbName(tap, 'out')})`]);
    await driver.limit!(tap, undefined);
    assert.deepEqual([await limitsOf(tap), await redirects(tap)], [[undefined, undefined], []]);
    await driver.up('web1', nic, []);
    await driver.down('web1', nic);
    assert.deepEqual(await limitsOf(tap), [undefined, undefined]);
  });

  test('an existing interface is connected, and keeps the qdiscs of others while it has no limit', async () => {
    await said('ip link add vif1.0 type veth');
    await said('tc qdisc add dev vif1.0 root handle 1: tbf rate 8mbit burst 10k limit 20k');
    await said('tc qdisc add dev vif1.0 ingress');
    await driver.connect!('vif1.0', 'web1', nicSpec({ mode: 'bridged', link: 'br0' }), []);
    assert.match(await said('ip link show vif1.0'), /master br0/);
    assert.match(await said('tc qdisc show dev vif1.0'), /tbf.*ingress/s);
    await driver.limit!('vif1.0', { out_bit_s: 2e6 });
    assert.deepEqual(await limitsOf('vif1.0'), [undefined, 2e6]);
    await said('ip link del vif1.0');
    await driver.disconnect!('vif1.0');
    assert.equal(await interfaceExists(ifbName('vif1.0', 'out')), false);
  });
});
