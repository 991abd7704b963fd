/** Shows the cluster's plan for making an instance fail over automatically, and runs it. */
import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { control_names, withControlNames } from '../actions/control-names.ts';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { CheckField } from '../components/fields.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { type ProtectPlan, protectAction } from './protect-action.ts';

function Plan({ plan: { steps, space, guests } }: { readonly plan: ProtectPlan }) {
  const [guest] = guests;
  return (
    <>
      {steps.length > 0 && (
        <ol aria-label="Plan" class="plan">
          {steps.map(({ text, restarts }) => (
            <li key={text}>
              {text} {restarts && <Badge tone="warn">Downtime</Badge>}
            </li>
          ))}
        </ol>
      )}
      {space.map(({ text }) => (
        <p key={text}>{text}</p>
      ))}
      {guest?.result === 'protected' && <Notice tone="ok">{guest.name} is already protected.</Notice>}
      {guest?.result === 'unprotected' && <Notice tone="warn">{withControlNames(guest.reason)}</Notice>}
    </>
  );
}

export function ProtectDialog({ name }: { readonly name: string }) {
  const allow_restart = useSignal(false);
  // A plan from an earlier visit must not be offered while the current one loads.
  const opened = useSignal(Date.now()).value;
  const url = path`/skein/v1/plans/protect?instances=${name}&allow_restart=${Number(allow_restart.value)}`;
  const resource = useResource(`${url} ${opened}`, () => get<ProtectPlan>(url), { on: ['node'] });
  const { steps = [], guests = [] } = resource.data ?? {};
  return (
    <ActionDialog action={protectAction(name, allow_restart.value, steps)} incomplete={steps.length === 0}>
      <Loaded resource={resource}>{(plan) => <Plan plan={plan} />}</Loaded>
      {(allow_restart.value || guests[0]?.restart_helps) && (
        <CheckField label={control_names['--allow-restart']} value={allow_restart} />
      )}
    </ActionDialog>
  );
}
