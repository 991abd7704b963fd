/**
 * The tests of bonds.test.ts, which run in a network namespace of a kernel with bonds and VLANs. All hosts
 * share that namespace, so the names of their devices end with their number.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createBridgeFrames } from '../../../src/drivers/network/bridge-frames.ts';
import { createBridgedNetworkDriver } from '../../../src/drivers/network/bridged.ts';
import { runCommand } from '../../../src/drivers/process/run-command.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { type HostDrivers, probeGroup } from '../../../src/node/local/probes/bridges/testing/probe-group.ts';
import type { BridgeResult } from '../../../src/ops/host-problems.ts';

const timeout_ms = 60_000;
const sh = (script: string) => runCommand(['sh', '-ec', script], { timeout_ms });
const ip = (lines: readonly string[]) =>
  runCommand(['ip', '-batch', '-'], { timeout_ms, input: `${lines.join('\n')}\n` });
const listBridges = createBridgedNetworkDriver().bridges!;
const frames = createBridgeFrames('/run/bridges.json');

// Other frames from a bridge's address would hide the loss of a test frame.
await sh('echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6; mount -t tmpfs none /run');

/** The mode of the switch's side of a bond, or null if the switch needs no configuration. */
const modes: Readonly<Record<string, string | null>> = {
  'balance-rr': 'balance-rr',
  'active-backup': null,
  'balance-xor': 'balance-xor',
  broadcast: 'balance-xor',
  '802.3ad': '802.3ad',
  'balance-tlb': null,
  'balance-alb': null,
};
const members = [1, 2, 3];
const bondOptions = (mode: string) => `mode ${mode} miimon 100${mode === '802.3ad' ? ' lacp_rate fast' : ''}`;
let cables = 0;

/** Returns the commands for the cables `m.ID.N` to the switch, whose side has the mode `far`. */
function cablesTo(sw: string, id: string, far: string | null): string[] {
  return [
    ...(far ? [`link add lag.${id} up master ${sw} type bond ${bondOptions(far)}`] : []),
    ...members.flatMap((n) => [
      `link add m.${id}.${n} address 02:00:00:00:00:${(++cables).toString(16)} type veth peer name p.${id}.${n}`,
      `link set p.${id}.${n} master ${far ? `lag.${id}` : sw}`,
      `link set p.${id}.${n} up`,
    ]),
  ];
}

/** Returns the commands for `bond.ID`, and the address that it takes from its first port. */
function bondTo(sw: string, id: string, mode: string): { lines: string[]; mac: string } {
  const mac = `02:00:00:00:00:${(cables + 1).toString(16)}`;
  const lines = [
    ...cablesTo(sw, id, modes[mode] ?? null),
    `link add bond.${id} up type bond ${bondOptions(mode)}`,
    ...members.map((n) => `link set m.${id}.${n} master bond.${id}`),
  ];
  return { lines, mac };
}

/** Whether one transmission of each of the two reaches the other. */
async function reachEachOther(names: readonly string[]): Promise<boolean> {
  const is_switch = names[0]!.includes(':');
  const flush = (name: string) =>
    is_switch ? `ovs-appctl fdb/flush ${name.split(':')[0]}` : `ip link set ${name} type bridge fdb_flush`;
  await sh(names.map(flush).join('\n'));
  const states = await frames.describe!(names, is_switch ? {} : await listBridges());
  await Promise.all(names.map((name) => frames.send(name)));
  const heard = await Promise.all(names.map((name) => frames.heard(name, states[name]!.uplinks, timeout_ms)));
  return names.every((name, at) => heard[1 - at]!.includes(states[name]!.mac!));
}

/** While LACP is still negotiating, a link can pass frames and then drop them again. */
async function hasNegotiated(ids: readonly string[]): Promise<boolean> {
  const in_use = 0x38;
  for (const id of ids) {
    const ports = JSON.parse((await sh(`ip -d -j link show master lag.${id}`)).stdout);
    for (const { linkinfo } of ports) {
      const { ad_actor_oper_port_state: own, ad_partner_oper_port_state: other } = linkinfo.info_slave_data;
      if ((own & other & in_use) !== in_use) return false;
    }
  }
  return true;
}

/** Every exchange must pass, until the switch separates the hosts. */
async function assertRight(
  names: readonly string[],
  ids: readonly string[],
  far: string | null,
): Promise<void> {
  const [id] = ids;
  if (far === '802.3ad') await waitFor('LACP', timeout_ms, () => hasNegotiated(ids));
  await waitFor('the links', timeout_ms, () => reachEachOther(names));
  for (const round of members) assert.ok(await reachEachOther(names), `exchange ${round}`);
  await ip([`link set p.${id}.1 down`]);
  await waitFor('the other ports', timeout_ms, () => reachEachOther(names));
  await ip(far ? [`link set lag.${id} nomaster`] : members.map((n) => `link set p.${id}.${n} nomaster`));
  assert.equal(await reachEachOther(names), false);
}

const layouts: readonly (readonly [mode: string, vlan: number])[] = [
  ...Object.keys(modes).map((mode) => [mode, 0] as const),
  ['balance-alb', 10],
  ['802.3ad', 10],
];
for (const [index, [mode, vlan]] of layouts.entries())
  test(`a bridge on ${vlan ? 'a VLAN of ' : ''}a bond in the mode ${mode}`, async () => {
    const ids = [`${index}a`, `${index}b`];
    await ip([
      `link add sw${index} up type bridge mcast_snooping 0`,
      ...ids.flatMap((id) => {
        const { lines, mac } = bondTo(`sw${index}`, id, mode);
        return [
          ...lines,
          // The bridge has the bond's address, as in the steps that `skein setup` prints.
          `link add br.${id} address ${mac} up type bridge mcast_snooping 0`,
          vlan
            ? `link add vlan.${id} link bond.${id} up master br.${id} type vlan id ${vlan}`
            : `link set bond.${id} master br.${id}`,
        ];
      }),
    ]);
    await assertRight(
      ids.map((id) => `br.${id}`),
      ids,
      modes[mode] ?? null,
    );
  });

/** The drivers of a host whose bridge `br.ID` has the name `br`. */
function hostWith(id: string): HostDrivers {
  const own = createBridgeFrames(`/run/${id}.json`);
  const real = (name: string) => name.replace('br', `br.${id}`);
  return {
    listBridges,
    frames: {
      ...own,
      async describe(names, bridges) {
        const found = await own.describe!(names.map(real), bridges);
        return Object.fromEntries(names.map((name) => [name, found[real(name)]!]));
      },
      send: (name) => own.send(real(name)),
      heard: (name, ...rest) => own.heard(real(name), ...rest),
    },
  };
}

test('bridges that filter VLANs, on bonds to a trunk that drops untagged frames', async () => {
  const ids = ['f1', 'f2', 'f3'];
  const filtering = 'type bridge vlan_filtering 1 mcast_snooping 0';
  await ip([
    `link add trunk up ${filtering} vlan_default_pvid 0`,
    ...ids.flatMap((id) => {
      const { lines, mac } = bondTo('trunk', id, 'balance-alb');
      return [
        ...lines,
        `link add br.${id} address ${mac} up ${filtering}`,
        `link set bond.${id} master br.${id}`,
      ];
    }),
  ]);
  const onSwitch = (change: string, id: string) =>
    members.map((n) => `bridge vlan ${change} dev p.${id}.${n}`).join('\n');
  // The third host has never run a guest, so its uplink has no VLAN.
  await sh(`${ids.map((id) => onSwitch('add vid 10-11', id)).join('\n')}
    bridge vlan add vid 10-11 dev bond.f1; bridge vlan add vid 2-100 dev bond.f2`);
  const nic = (vlan: string) => ({ mode: 'bridged', link: 'br', vlan });
  const { check, call } = probeGroup(ids.map(hostWith), { ten: nic('10'), eleven: nic('11') });
  const results = async (at: number) =>
    (await call(at, 'probe.check-bridges', { nics: [] })).map(
      ({ bridge, state }: BridgeResult) => `${bridge} ${state}`,
    );
  await waitFor('the links', timeout_ms, async () => (await results(2)).join() === 'br:10 works,br:11 works');
  for (const at of [0, 2]) assert.deepEqual(await check(at), { problems: [], leaving: [] });
  await sh(`${onSwitch('del vid 11', 'f1')}
    for id in ${ids.join(' ')}; do ip link set br.$id type bridge fdb_flush; done`);
  assert.deepEqual((await check(0)).leaving, ['eleven']);
});

test('a bridge whose own interface is in no VLAN, and one that learns no addresses', async () => {
  await sh(`ip link add up.1 up type veth peer name up.2
    for n in 1 2; do
      ip link add br.$n up type bridge vlan_filtering 1 mcast_snooping 0; ip link set up.$n up master br.$n
      bridge vlan del vid 1 dev br.$n self
    done`);
  await waitFor('the links', timeout_ms, () => reachEachOther(['br.1', 'br.2']));
  await sh('bridge link set dev up.1 learning off; ip link set br.2 type bridge ageing_time 0');
  const { check } = probeGroup(['1', '2'].map(hostWith), { web: { mode: 'bridged', link: 'br' } });
  assert.deepEqual(await check(0), {
    problems: [
      'cannot tell whether bridge "br" reaches other nodes, because it does not learn addresses on its uplink',
    ],
    leaving: [],
  });
});

test('Open vSwitch', async (t) => {
  await sh(`mkdir /run/openvswitch; ovsdb-tool create /run/conf.db
    exec >/dev/null 2>&1
    ovsdb-server /run/conf.db --remote=punix:/run/openvswitch/db.sock --detach --pidfile
    ovs-vsctl --no-wait init; ovs-vswitchd --detach --pidfile`);
  t.after(() => sh('ovs-appctl exit; ovs-appctl -t ovsdb-server exit'));
  const bonds = [
    ['bond_mode=active-backup', null],
    ['bond_mode=balance-slb', null],
    ['bond_mode=balance-tcp lacp=active other_config:lacp-time=fast', '802.3ad'],
  ] as const;
  for (const [index, [options, far]] of bonds.entries())
    await t.test(`with ${options}`, async () => {
      const ids = [`o${index}a`, `o${index}b`];
      const portsOf = (id: string) => members.map((n) => `m.${id}.${n}`);
      await ip([
        `link add osw${index} up type bridge`,
        ...ids.flatMap((id) => [
          ...cablesTo(`osw${index}`, id, far),
          ...portsOf(id).map((port) => `link set ${port} up`),
        ]),
      ]);
      for (const id of ids)
        await sh(`ovs-vsctl add-br ${id} -- add-bond ${id} bond.${id} ${portsOf(id).join(' ')} ${options}`);
      await assertRight(
        ids.map((id) => `${id}:10`),
        ids,
        far,
      );
    });
});
