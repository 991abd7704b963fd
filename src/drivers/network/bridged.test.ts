import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { runCommand } from '../process/run-command.ts';
import { nicSpec } from '../testing/guest-spec.ts';
import { inNamespaces } from '../testing/in-namespace.ts';
import type { DriverError } from '../types.ts';
import { parseVlans } from '../vlan.ts';
import { createBridgedNetworkDriver } from './bridged.ts';
import { listed } from './host-commands.ts';
import { host_network } from './namespace.ts';
import { Listing } from './restore/listing.ts';
import { tapName } from './tap.ts';
import { createUserNetworkDriver } from './user.ts';

const nic = nicSpec({ mode: 'bridged', link: 'br-test' });
const tap = tapName(nic.uuid);

interface Link {
  readonly ifname: string;
  readonly mtu: number;
  readonly master?: string;
  readonly flags: readonly string[];
  readonly ifalias?: string;
  readonly inet6_addr_gen_mode?: string;
}

async function ip(...args: readonly string[]): Promise<string> {
  return (await runCommand(['ip', ...args], { timeout_ms: 5_000 })).stdout;
}
async function links(): Promise<readonly Link[]> {
  return JSON.parse(await ip('-d', '-j', 'link', 'show')) as Link[];
}

test('tap names fit the kernel’s limit, and differ for each NIC', () => {
  assert.match(tap, /^sk[0-9a-f]{12}$/);
  assert.notEqual(tap, tapName('another'));
});

test('user-mode networking creates no tap', async () => {
  const driver = createUserNetworkDriver();
  assert.deepEqual(await driver.up('web1', nicSpec(), []), { ifname: null });
  await driver.down('web1', nicSpec());
});

test('VLANs are parsed in Ganeti’s syntax', () => {
  assert.deepEqual(parseVlans('10'), { untagged: 10, tagged: [] });
  assert.deepEqual(parseVlans(':20:30'), { untagged: null, tagged: [20, 30] });
  assert.deepEqual(parseVlans('.10:20'), { untagged: 10, tagged: [20] });
  for (const wrong of ['0', '4095', '.', '1:', '1.2', '7:7', 'x'])
    assert.equal(parseVlans(wrong), null, wrong);
});

await inNamespaces(import.meta.url, ['bridge', 'tc'], () => {
  const driver = createBridgedNetworkDriver();

  test('a check trusts a given listing only where that shows no fault', async () => {
    await ip('link', 'add', 'br-gone', 'type', 'bridge');
    const known = await driver.bridges!();
    await ip('link', 'del', 'br-gone');
    const link = { ...nic, link: 'br-gone' };
    await driver.check(link, known);
    await assert.rejects(driver.check(link), /does not exist/);
    await assert.rejects(driver.check({ ...link, vlan: '7' }, known), /does not exist/);
    await assert.rejects(driver.check(nic, known), /does not exist/);
  });

  test('a missing bridge is refused with its name and the bridges that exist', async () => {
    await assert.rejects(
      driver.up('web1', nic, []),
      /bridge "br-test" does not exist \(this host has no bridge\)/,
    );
    await ip('link', 'add', 'br-other', 'type', 'bridge');
    await ip('link', 'add', 'br-test', 'type', 'veth', 'peer', 'name', 'peer-test');
    await assert.rejects(
      driver.up('web1', nic, []),
      (error: DriverError) =>
        error.code === 'not-found' && /bridges of this host: br-other/.test(error.message),
    );
    await ip('link', 'del', 'br-test');
    assert.ok(!(await links()).some((link) => link.ifname === tap));
  });

  test('an instance with the longest permitted name gets its tap', async () => {
    const name = 'a'.repeat(253);
    await ip('link', 'add', 'br-long', 'type', 'bridge');
    const on_own_bridge = { ...nic, link: 'br-long' };
    assert.deepEqual(await driver.up(name, on_own_bridge, []), { ifname: tap });
    assert.match((await links()).find((one) => one.ifname === tap)?.ifalias ?? '', /^skein a+ nic 0$/);
    await driver.down(name, on_own_bridge);
    await ip('link', 'delete', 'br-long');
  });

  test('a tap is up on its bridge with the bridge’s MTU and no address, and up is idempotent', async () => {
    await ip('link', 'add', 'br-test', 'mtu', '1400', 'type', 'bridge');
    assert.equal((await driver.capabilities()).available, true);
    assert.deepEqual(await driver.up('web1', nic, []), { ifname: tap });
    assert.deepEqual(await driver.up('web1', nic, []), { ifname: tap });
    const link = (await links()).find((one) => one.ifname === tap);
    assert.equal(link?.master, 'br-test');
    assert.equal(link?.mtu, 1400);
    assert.ok(link?.flags.includes('UP'));
    assert.equal(link?.ifalias, 'skein web1 nic 0');
    assert.equal(link?.inet6_addr_gen_mode, 'none');
    await driver.down('web1', nic);
    await driver.down('web1', nic); // Removing a missing tap is no error.
    assert.ok(!(await links()).some((one) => one.ifname === tap));
  });

  test('a VLAN is refused on a bridge without VLAN filtering', async () => {
    const refusal = /vlan "10" on bridge "br-test": VLAN filtering is not enabled/;
    await assert.rejects(driver.check({ ...nic, vlan: '10' }), refusal);
    await assert.rejects(driver.up('web1', { ...nic, vlan: '10' }, []), refusal);
    assert.ok(!(await links()).some((one) => one.ifname === tap));
  });

  test('a tap gets only its own VLANs, which are added to the uplinks but not to other taps', async (t) => {
    const filter = 'ip link set br-test type bridge vlan_filtering 1'.split(' ');
    if ((await runCommand(filter, { timeout_ms: 5_000, allow_failure: true })).code !== 0)
      return t.skip('the bridges of this kernel do not filter VLANs');
    const vlans = async (port: string) => {
      const [found] = await listed<{ vlans: { vlan: number; flags?: string[] }[] }>(
        'bridge',
        'vlan',
        'show',
        'dev',
        port,
      );
      return found?.vlans.map(({ vlan, flags }) => `${flags?.length === 2 ? '.' : ':'}${vlan}`).join('');
    };
    await ip('link', 'add', 'name', 'wire', 'master', 'br-test', 'type', 'veth');
    await driver.up('web2', { ...nic, uuid: 'other' }, []);
    for (const vlan of ['.10:20', ':1:30', '']) {
      await driver.up('web1', { ...nic, vlan }, []);
      assert.equal(await vlans(tap), vlan || '.1');
    }
    assert.equal(await vlans('wire'), '.1:10:20:30');
    assert.equal(await vlans(tapName('other')), '.1');
    await driver.down('web1', nic);
  });

  test('the operator’s script connects the tap, and no tap is left if the script fails', async (t) => {
    const dir = await mkdtemp(join(tmpdir(), 'vif-'));
    t.after(() => rm(dir, { recursive: true }));
    const script = join(dir, 'kvm-vif-bridge');
    const scripted = createBridgedNetworkDriver({ script });
    const own = { ...nic, link: 'other', vlan: '7', ip: '192.0.2.9' };
    await assert.rejects(scripted.check(own), /does not exist/);
    await writeFile(script, '#!/bin/sh\nenv >"$0.env"\nip link set "$INTERFACE" master "br-$LINK"\n', {
      mode: 0o755,
    });
    await scripted.check(own);
    await assert.rejects(scripted.up('web1', { ...own, link: 'nosuch' }, []), /br-nosuch/);
    assert.ok(!(await links()).some((one) => one.ifname === tap));
    await scripted.up('web1', own, ['a', 'b']);
    assert.equal((await links()).find((one) => one.ifname === tap)?.master, 'br-other');
    const env = (await readFile(`${script}.env`, 'utf8')).split('\n');
    const wanted = `INSTANCE=web1,MAC=${nic.mac},MODE=bridged,BRIDGE=other,VLAN=7,IP=192.0.2.9,TAGS=a b`;
    for (const line of wanted.split(',')) assert.ok(env.includes(line), line);

    const nextAgent = () => createBridgedNetworkDriver({ script, unfinished_dir: join(dir, 'unfinished') });
    const faults = () => nextAgent().inspect!(tap, 'web1', own, [], new Listing(host_network));
    await assert.rejects(nextAgent().up('web1', { ...own, link: 'nosuch' }, []));
    const [fault] = await faults();
    assert.match(fault?.text ?? '', /had failed/, 'the next agent runs a failed script again');
    await fault!.restore!();
    assert.deepEqual(await faults(), []);
  });

  test('a listing reveals that an uplink has lost its carrier since the last one', async () => {
    await ip(
      'link',
      'add',
      'name',
      'near',
      'up',
      'master',
      'br-other',
      'type',
      'veth',
      'peer',
      'name',
      'far',
    );
    const changes = async () => (await driver.bridges!())['br-other']!.carrier_changes!['near']!;
    await ip('link', 'set', 'far', 'up');
    const before = await changes();
    for (const state of ['down', 'up']) await ip('link', 'set', 'far', state);
    assert.equal(await changes(), before + 2);
  });
});
