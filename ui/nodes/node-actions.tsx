import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { control_names } from '../actions/control-names.ts';
import { hasRights, may } from '../api/session.ts';
import { Button, LinkButton } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField } from '../components/fields.tsx';
import { Menu } from '../components/menu.tsx';
import { href, navigate } from '../shell/router.ts';
import { moveReplicas, powerCycleNode, removeNode, setOffline, undrainNode } from './actions.ts';
import type { NodeRow } from './node-rows.tsx';

function UndrainDialog({ name }: { readonly name: string }) {
  const move_back = useSignal(true);
  const allow_restart = useSignal(false);
  return (
    <ActionDialog action={undrainNode(name, move_back.value, move_back.value && allow_restart.value)}>
      <CheckField label="Move its instances back" value={move_back} />
      {move_back.value && <CheckField label={control_names['--allow-restart']} value={allow_restart} />}
    </ActionDialog>
  );
}

export function UndrainButton({ name }: { readonly name: string }) {
  if (!may('cluster', 'modify')) return null;
  return <Button onClick={() => openDialog(<UndrainDialog name={name} />)}>Undrain</Button>;
}

export function NodeActions({
  node,
}: {
  readonly node: NodeRow & { readonly pinst_list: readonly string[] };
}) {
  const { name, offline, drained, pinst_list, sinst_cnt, master } = node;
  const search = encodeURIComponent(name);
  const items = [
    may('cluster', 'modify') && {
      label: 'Reboot…',
      onClick: () => navigate(`${href('maintenance', 'reboot')}?nodes=${search}`),
    },
    may('node', 'move', name) &&
      sinst_cnt > 0 && {
        label: 'Move secondary replicas…',
        onClick: () => confirmAction(moveReplicas(name, sinst_cnt)),
      },
    may('node', 'modify', name) && {
      label: offline ? 'Mark online…' : 'Mark offline…',
      onClick: () => confirmAction(setOffline(name, !offline)),
    },
    may('node', 'power', name) && {
      label: 'Power-cycle…',
      danger: true,
      onClick: () => confirmAction(powerCycleNode(name, pinst_list, master)),
    },
    may('cluster', 'modify') && {
      label: 'Remove…',
      danger: true,
      onClick: () => confirmAction(removeNode(name), () => navigate(href('nodes'))),
    },
  ];
  return (
    <>
      {hasRights(['node:read:*', 'instance:read:*']) && (!drained || pinst_list.length > 0) && (
        <LinkButton href={`${href('maintenance', 'drain')}?node=${search}`}>Plan a drain</LinkButton>
      )}
      {drained && <UndrainButton name={name} />}
      <Menu label="More" items={items} />
    </>
  );
}
