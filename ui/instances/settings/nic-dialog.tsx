/** The form that adds or edits a network interface. */

import { type Signal, useSignal } from '@preact/signals';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import { ActionChoice } from '../../actions/action-choice.tsx';
import { ActionDialog } from '../../actions/action-dialog.tsx';
import { may, operates } from '../../api/session.ts';
import { TextField } from '../../components/fields.tsx';
import { networkOptions, useChoices } from '../choices.ts';
import { parseWords } from '../form-values.ts';
import { addNicAction, editNicAction } from '../hardware-actions.ts';
import type { Instance } from '../instance.ts';
import { FilterFields, newFilterForm, readFilter } from './filter-fields.tsx';
import { blank_nic, type NicSettings, nicChanges } from './nic-settings.ts';

export function AddressField({
  value,
  network,
}: {
  readonly value: Signal<string>;
  readonly network: string;
}) {
  return (
    <TextField
      label="IP address"
      value={value}
      param={['ip', { reason: 'address-unavailable' }]}
      placeholder={network ? 'The next free address' : 'Optional'}
      hint={
        network
          ? 'Separate several addresses with spaces.'
          : 'cloud-init can set a static address on a bridge only if you choose a network.'
      }
    />
  );
}

function settingsOf(instance: Instance, index: number): NicSettings {
  const { link = '', vlan = '' } = instance.custom_nicparams[index] ?? {};
  return {
    network: instance['nic.networks.names'][index] ?? '',
    ip: instance['nic.addresses'][index] ?? '',
    mac: instance['nic.macs'][index]!,
    link,
    vlan: String(vlan),
    ...readFilter(newFilterForm(instance.custom_nicparams[index])),
  };
}

/** The dialog that edits a network interface, or adds one if `index` is undefined. */
export function NicDialog({ instance, index }: { readonly instance: Instance; readonly index?: number }) {
  const before = index === undefined ? blank_nic : settingsOf(instance, index);
  const [network, ip] = [useSignal(before.network), useSignal('')];
  const [mac, link, vlan] = [useSignal(before.mac), useSignal(before.link), useSignal(before.vlan)];
  const filter = useMemo(
    () => newFilterForm(index === undefined ? {} : instance.custom_nicparams[index]),
    [],
  );
  useLayoutEffect(() => {
    ip.value = network.value === before.network ? before.ip.replaceAll('+', ' ') : '';
  }, [network.value]);
  const after: NicSettings = {
    network: network.value,
    ip: parseWords(ip.value).join('+'),
    mac: mac.value.trim(),
    link: link.value.trim(),
    vlan: vlan.value.trim(),
    ...readFilter(filter),
  };
  const changes = nicChanges(before, after);
  const actionOf = (wanted: NicSettings) =>
    index === undefined
      ? addNicAction(instance.name, wanted.network, wanted)
      : editNicAction(
          instance.name,
          { index, uuid: instance['nic.uuids'][index]! },
          nicChanges(before, wanted),
        );
  const { project } = instance;
  const options = networkOptions(useChoices(project).data, project);
  const lacks_network = Boolean(project) && !after.network;
  const is_admin = may('cluster', 'modify');
  return (
    <ActionDialog
      action={actionOf(after)}
      incomplete={lacks_network || (index !== undefined && Object.keys(changes).length === 0)}
    >
      <ActionChoice
        label="Network"
        value={network}
        actionFor={(each) =>
          each === before.network ? null : actionOf({ ...before, network: each, ip: '' })
        }
        param={['network', { reason: 'right-missing', fields: { right: 'network:use' } }]}
        options={
          options.some(([name]) => name === before.network)
            ? options
            : [...options, [before.network, before.network || 'Choose a network']]
        }
      />
      <AddressField value={ip} network={after.network} />
      {is_admin && !project && !after.network && (
        <div class="field-row">
          <TextField
            label="Bridge"
            value={link}
            placeholder="Default"
            param={['link', { reason: 'not-found', fields: { kind: 'bridge' } }]}
          />
          <TextField label="VLAN" value={vlan} placeholder="Default" param="vlan" />
        </div>
      )}
      {is_admin && <TextField label="MAC address" value={mac} placeholder="A new address" param="mac" />}
      {operates(project) && <FilterFields form={filter} project={project} />}
    </ActionDialog>
  );
}
