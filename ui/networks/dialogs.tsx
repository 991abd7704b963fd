import { useSignal } from '@preact/signals';
import { default_nicparams } from '../../src/config/defaults.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { may } from '../api/session.ts';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { addNetwork, connectNetwork, editNetwork } from './actions.ts';
import { useServices } from './service-fields.tsx';
import { no_services, type Services } from './services.ts';

type Groups = { readonly groups: readonly string[] };

const private_services: Services = { ...no_services, source_check: true, dhcp: true };

export function AddNetworkDialog({ groups, overlay }: Groups & { readonly overlay: boolean }) {
  const can_connect = !overlay && may('cluster', 'modify') && groups.length > 0;
  const connect = useSignal(can_connect);
  const { connection, fields } = useConnection(groups);
  const [name, reserved] = [useSignal(''), useSignal('')];
  const [network, gateway] = [useSignal(''), useSignal('')];
  const [network6, gateway6] = [useSignal(''), useSignal('')];
  const given = {
    name: name.value.trim(),
    network: network.value.trim(),
    gateway: gateway.value.trim(),
    network6: network6.value.trim(),
    gateway6: gateway6.value.trim(),
    reserved: reserved.value,
  };
  const more = useServices(overlay ? private_services : no_services, overlay);
  const no_gateway = overlay ? 'The first address' : 'Optional';
  return (
    <ActionDialog
      action={addNetwork(
        { ...given, overlay, services: more.services },
        connect.value ? connection : undefined,
      )}
      incomplete={
        !more.is_valid ||
        (connect.value && !connection.link) ||
        !given.name ||
        !(given.network || given.network6)
      }
    >
      <TextField label="Name" value={name} param={['network_name', name_taken]} required />
      <div class="grid narrow">
        <TextField
          label="IPv4 subnet"
          value={network}
          param="network"
          placeholder={overlay ? '10.10.0.0/24' : '192.0.2.0/24'}
        />
        <TextField label="IPv4 gateway" value={gateway} param="gateway" placeholder={no_gateway} />
      </div>
      <div class="grid narrow">
        <TextField
          label="IPv6 subnet"
          value={network6}
          param="network6"
          placeholder={overlay ? 'fd00:10::/64' : '2001:db8::/64'}
        />
        <TextField label="IPv6 gateway" value={gateway6} param="gateway6" placeholder={no_gateway} />
      </div>
      <TextField
        label="Reserved addresses"
        value={reserved}
        param="add_reserved_ips"
        placeholder="Optional"
        hint="These are never assigned. Give addresses or ranges (FIRST-LAST), separated by commas."
      />
      {can_connect && <CheckField label="Connect it to a node group" value={connect} />}
      {connect.value && fields}
      {overlay && more.fields}
      {!overlay && may('cluster', 'modify') && (
        <details>
          <summary>DHCP, filters and MTU</summary>
          <div class="stack">{more.fields}</div>
        </details>
      )}
    </ActionDialog>
  );
}

const modes = [
  ['bridged', 'Bridged'],
  ['routed', 'Routed'],
  ['openvswitch', 'Open vSwitch'],
] as const;

/** Returns the fields of a connection, and their values. */
function useConnection(groups: readonly string[]) {
  const group = useSignal(groups[0] ?? '');
  const mode = useSignal(String(default_nicparams['mode']));
  const link = useSignal(String(default_nicparams['link']));
  const vlan = useSignal('');
  const routed = mode.value === 'routed';
  const connection = {
    group: group.value,
    mode: mode.value,
    link: link.value.trim(),
    vlan: routed ? '' : vlan.value.trim(),
  };
  const fields = (
    <div class="field-row">
      <SelectField label="Node group" value={group} options={groups} />
      <SelectField label="Mode" value={mode} options={modes} />
      <TextField label={routed ? 'Routing table' : 'Bridge'} value={link} param="network_link" required />
      {!routed && (
        <TextField label="VLAN" value={vlan} param={['vlan', 'network_vlan']} placeholder="Optional" />
      )}
    </div>
  );
  return { connection, fields };
}

export function ConnectDialog({ name, groups }: Groups & { readonly name: string }) {
  const { connection, fields } = useConnection(groups);
  return (
    <ActionDialog action={connectNetwork(name, connection)} incomplete={!connection.link}>
      {fields}
    </ActionDialog>
  );
}

interface EditProps {
  readonly name: string;
  readonly before: Services;
  readonly can_nat: boolean;
}

export function EditNetworkDialog({ name, before, can_nat }: EditProps) {
  const { services, is_valid, fields } = useServices(before, can_nat);
  const action = editNetwork(name, before, services);
  return (
    <ActionDialog action={action} incomplete={!is_valid || action.jobs.length === 0}>
      {fields}
    </ActionDialog>
  );
}
