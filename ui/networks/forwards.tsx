/** The port forwards of a private network. */
import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { addForward, removeForward } from './actions.ts';

function portProblem(text: string): string | null {
  const is_port = /^[1-9]\d*$/.test(text) && Number(text) <= 65_535;
  return text === '' || is_port ? null : 'Enter a number from 1 to 65535.';
}

export function ForwardDialog({ name }: { readonly name: string }) {
  const [protocol, port, target, target_port] = [
    useSignal('tcp'),
    useSignal(''),
    useSignal(''),
    useSignal(''),
  ];
  const parts = [protocol, port, target, target_port].map(({ value }) => value.trim());
  const [port_error, target_error] = [port, target_port].map(({ value }) => portProblem(value.trim()));
  return (
    <ActionDialog
      action={addForward(name, parts.join(':'))}
      incomplete={parts.includes('') || Boolean(port_error ?? target_error)}
    >
      <div class="field-row">
        <SelectField label="Protocol" value={protocol} options={['tcp', 'udp']} />
        <TextField
          label="Port of the master IP"
          type="number"
          value={port}
          error={port_error}
          param="forward.port"
          required
        />
      </div>
      <div class="field-row">
        <TextField
          label="Target"
          value={target}
          hint="An instance or an IPv4 address."
          param="forward.address"
          required
        />
        <TextField label="Target port" type="number" value={target_port} error={target_error} required />
      </div>
    </ActionDialog>
  );
}

export function Forward({ network, forward }: { readonly network: string; readonly forward: string }) {
  const [protocol, port, ...target] = forward.split(':');
  return (
    <div class="row">
      <span>
        {protocol} {port} to {target.join(':')}
      </span>
      {may('cluster', 'modify') && (
        <Button
          small
          label={`Remove the forward of ${protocol} ${port}`}
          onClick={() => confirmAction(removeForward(network, forward))}
        >
          Remove
        </Button>
      )}
    </div>
  );
}
