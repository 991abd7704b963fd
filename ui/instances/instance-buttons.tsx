/** The buttons at the top of an instance's page. Only those that the user has the right for are shown. */

import { isLocal } from '../../src/config/disk-templates.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { may, mayCreateBeside, mayInstance } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Menu } from '../components/menu.tsx';
import { useProjectNames } from '../projects/data.ts';
import { AssignDialog } from '../projects/dialogs.tsx';
import { href, navigate } from '../shell/router.ts';
import { ReplicaDialog } from '../storage/replica-dialog.tsx';
import { type MoveKind, powerAction, removeAction } from './actions.ts';
import { CloneDialog, MoveDialog, TagDialog } from './dialogs.tsx';
import { type Instance, isRunning, isStopped, offersStart, runsElsewhere } from './instance.ts';
import { ProtectDialog } from './protect-dialog.tsx';
import { DescriptionDialog, ReinstallDialog, RenameDialog } from './settings/dialogs.tsx';

export function InstanceButtons({ instance }: { readonly instance: Instance }) {
  const { name, snodes } = instance;
  const running = isRunning(instance);
  const node_down = instance.oper_state === null;
  const suggests_failover = node_down && !isLocal(instance.disk_template);
  const may_power = mayInstance('power', instance) && !runsElsewhere(instance);
  const may_move = mayInstance('move', instance);
  const may_modify = mayInstance('modify', instance);
  const may_rename = may_modify && mayInstance('remove', instance) && mayCreateBeside(instance);
  const may_assign = useProjectNames().length > 0 && may('cluster', 'modify');
  const power = (kind: Parameters<typeof powerAction>[0]) => () => confirmAction(powerAction(kind, [name]));
  const move = (kind: MoveKind) => () =>
    openDialog(<MoveDialog kind={kind} instances={[instance]} snodes={snodes} />);
  const protect = () => openDialog(<ProtectDialog name={name} />);
  const remove = () => confirmAction(removeAction([instance]), () => navigate(href('instances')));
  return (
    <>
      {may_move && suggests_failover && (
        <Button kind="primary" icon="plan" onClick={move('failover')}>
          Fail over
        </Button>
      )}
      {may_power && offersStart(instance, node_down) && (
        <Button kind="primary" icon="play" onClick={power('start')}>
          Start
        </Button>
      )}
      {may_power && !isStopped(instance) && (
        <Button icon="power" onClick={power('shutdown')}>
          Shut down
        </Button>
      )}
      {may_move && running && (
        <Button icon="plan" onClick={move('migrate')}>
          Migrate
        </Button>
      )}
      {may_move && running && instance.protected === false && <Button onClick={protect}>Protect</Button>}
      <Menu
        label="More"
        items={[
          may_power && running && { label: 'Reboot', onClick: power('reboot') },
          may_move && !(running && instance.protected === false) && { label: 'Protect', onClick: protect },
          may_move && !suggests_failover && { label: 'Fail over', onClick: move('failover') },
          may('cluster', 'modify') && { label: 'Move to another node', onClick: move('move') },
          may_move &&
            Boolean(instance.mirror) && {
              label: 'Move the secondary replica',
              onClick: () => openDialog(<ReplicaDialog instance={instance} />),
            },
          may_assign && {
            label: 'Change project',
            onClick: () => openDialog(<AssignDialog instance={instance} />),
          },
          mayInstance('tag', instance) && {
            label: 'Edit tags',
            onClick: () => openDialog(<TagDialog instances={[instance]} />),
          },
          may_modify && {
            label: 'Edit description',
            onClick: () => openDialog(<DescriptionDialog instance={instance} />),
          },
          may_rename && { label: 'Rename', onClick: () => openDialog(<RenameDialog instance={instance} />) },
          may_modify &&
            mayInstance('export', instance) &&
            mayCreateBeside(instance) && {
              label: 'Clone',
              onClick: () => openDialog(<CloneDialog name={name} />),
            },
          may_power && running && { label: 'Power off', danger: true, onClick: power('off') },
          may_modify &&
            may_power && {
              label: 'Reinstall',
              danger: true,
              onClick: () => openDialog(<ReinstallDialog instance={instance} />),
            },
          mayInstance('remove', instance) && { label: 'Remove', danger: true, onClick: remove },
        ]}
      />
    </>
  );
}
