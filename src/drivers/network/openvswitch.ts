/** NIC mode `openvswitch`: a tap as a port of an existing switch, in the VLANs that the NIC names. */
import { DriverError } from '../types.ts';
import { mtuOf, run } from './host-commands.ts';
import { createTapDriver, type TapOptions, vlansOf } from './tap.ts';
import type { NetworkDriver, NicLink, NicSpec } from './types.ts';

async function checkExists(link: string): Promise<void> {
  const names = (await run('ovs-vsctl', 'list-br')).split('\n').filter((name) => name !== '');
  if (names.includes(link)) return;
  throw new DriverError(
    'not-found',
    `switch "${link}" does not exist (Open vSwitch has: ${names.join(', ') || 'none'})`,
    `create it: ovs-vsctl add-br ${link}; or choose another link`,
  );
}

async function check({ link, rates }: NicLink): Promise<void> {
  await checkExists(link);
  if (rates?.out_bit_s === undefined) return;
  // That datapath reads packets from the tap before the kernel can queue them.
  const parent = (await run('ovs-vsctl', 'br-to-parent', link)).trim();
  if ((await run('ovs-vsctl', 'get', 'Bridge', parent, 'datapath_type')).trim() === 'netdev')
    throw new DriverError(
      'unsupported',
      `rate_out is not possible on the switch "${link}", which uses the userspace datapath`,
    );
}

async function forget(tap: string): Promise<void> {
  await run('ovs-vsctl', '--if-exists', 'del-port', tap);
}

async function attach(tap: string, nic: NicSpec): Promise<void> {
  await checkExists(nic.link);
  const { untagged, tagged } = vlansOf(nic);
  const columns = [
    ...(untagged === null ? [] : [`tag=${untagged}`]),
    ...(tagged.length === 0 ? [] : [`trunks=${tagged.join(',')}`]),
    // A port with a tag ignores its trunks otherwise.
    ...(untagged !== null && tagged.length > 0 ? ['vlan_mode=native-untagged'] : []),
  ];
  await forget(tap);
  // A switch takes the lowest MTU of its ports, so a new tap would end jumbo frames for the host.
  const mtu = await mtuOf(nic.link);
  if (mtu !== undefined) await run('ip', 'link', 'set', 'dev', tap, 'mtu', String(mtu));
  // In one transaction: a port without them is in every VLAN.
  await run('ovs-vsctl', 'add-port', nic.link, tap, ...columns);
  await run('ip', 'link', 'set', 'dev', tap, 'up');
}

/** Creates the driver of NIC mode `openvswitch`. */
export function createOpenvswitchNetworkDriver(options: TapOptions = {}): NetworkDriver {
  return { ...createTapDriver({ mode: 'openvswitch', check, attach, forget }, options), mtuOf };
}
