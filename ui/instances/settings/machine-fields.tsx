/** The fields for the guest type, the firmware and the boot order. */
import { signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ActionDialog } from '../../actions/action-dialog.tsx';
import { CheckField, SelectField } from '../../components/fields.tsx';
import type { Instance } from '../instance.ts';
import {
  bootOrderText,
  firmwares,
  guest_types,
  type Machine,
  machineAction,
  machineChanges,
  machineOf,
} from './machine.ts';

const boot_orders = ['disk', 'disk,cdrom', 'cdrom,disk', 'disk,network', 'network,disk'];

export const newMachineForm = (initial: Machine) => ({
  initial,
  guest: signal(initial.guest),
  firmware: signal(initial.firmware),
  boot_order: signal(initial.boot_order),
  tpm: signal(initial.tpm),
});

type Form = ReturnType<typeof newMachineForm>;

export const readMachine = ({ guest, firmware, boot_order, tpm }: Form): Machine => ({
  guest: guest.value,
  firmware: firmware.value,
  boot_order: boot_order.value,
  tpm: tpm.value,
});

export function MachineFields({ form }: { readonly form: Form }) {
  const orders = [...new Set([...boot_orders, form.initial.boot_order])];
  return (
    <>
      <div class="field-row">
        <SelectField
          label="Guest type"
          value={form.guest}
          options={Object.entries(guest_types)}
          param="hyperv"
        />
        <SelectField
          label="Firmware"
          value={form.firmware}
          options={Object.entries(firmwares)}
          param={['uefi', 'secure_boot']}
        />
        <SelectField
          label="Boot order"
          value={form.boot_order}
          options={orders.map((order) => [order, bootOrderText(order)])}
          param="boot_order"
        />
      </div>
      <CheckField label="TPM 2.0" value={form.tpm} />
    </>
  );
}

export function MachineDialog({ instance }: { readonly instance: Instance }) {
  const form = useMemo(() => newMachineForm(machineOf(instance.hvparams)), []);
  const changes = machineChanges(form.initial, readMachine(form));
  return (
    <ActionDialog
      action={machineAction(instance.name, changes)}
      incomplete={Object.keys(changes).length === 0}
    >
      <MachineFields form={form} />
    </ActionDialog>
  );
}
