import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { addNetwork, connectNetwork } from './actions.ts';

export function AddNetworkDialog() {
  const [name, reserved] = [useSignal(''), useSignal('')];
  const [network, gateway] = [useSignal(''), useSignal('')];
  const [network6, gateway6] = [useSignal(''), useSignal('')];
  const given = {
    ...{ name: name.value.trim(), network: network.value.trim(), gateway: gateway.value.trim() },
    ...{ network6: network6.value.trim(), gateway6: gateway6.value.trim(), reserved: reserved.value },
  };
  return (
    <ActionDialog action={addNetwork(given)} incomplete={!given.name || !(given.network || given.network6)}>
      <TextField label="Name" value={name} required />
      <div class="grid narrow">
        <TextField label="IPv4 subnet" value={network} placeholder="192.0.2.0/24" />
        <TextField label="IPv4 gateway" value={gateway} placeholder="Optional" />
      </div>
      <div class="grid narrow">
        <TextField label="IPv6 subnet" value={network6} placeholder="2001:db8::/64" />
        <TextField label="IPv6 gateway" value={gateway6} placeholder="Optional" />
      </div>
      <TextField
        label="Reserved addresses"
        value={reserved}
        placeholder="Optional"
        hint="These are never assigned. Give addresses or ranges (FIRST-LAST), separated by commas."
      />
    </ActionDialog>
  );
}

const modes = [
  ['bridged', 'Bridged'],
  ['routed', 'Routed'],
  ['openvswitch', 'Open vSwitch'],
] as const;

export function ConnectDialog({
  name,
  groups,
}: {
  readonly name: string;
  readonly groups: readonly string[];
}) {
  const group = useSignal(groups[0] ?? '');
  const mode = useSignal('bridged');
  const link = useSignal('br0');
  const vlan = useSignal('');
  const routed = mode.value === 'routed';
  const connection = {
    group: group.value,
    mode: mode.value,
    link: link.value.trim(),
    vlan: routed ? '' : vlan.value.trim(),
  };
  return (
    <ActionDialog action={connectNetwork(name, connection)} incomplete={!connection.link}>
      <SelectField label="Node group" value={group} options={groups} />
      <SelectField label="Mode" value={mode} options={modes} />
      <TextField label={routed ? 'Routing table' : 'Bridge'} value={link} required />
      {!routed && <TextField label="VLAN" value={vlan} placeholder="Optional" />}
    </ActionDialog>
  );
}
