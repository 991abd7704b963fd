import { useSignal } from '@preact/signals';
import type { ReplicaStatus, SiteStatus } from '../../src/node/local/sites/status/status-types.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField, type Option, SelectField } from '../components/fields.tsx';
import { dateTime } from '../format.ts';
import { promoteAction, rehearseAction, releaseAction, replicateAction, switchAction } from './actions.ts';

interface Props {
  readonly site: SiteStatus;
  readonly replicas: readonly ReplicaStatus[];
}

const namesOf = (replicas: readonly ReplicaStatus[]): readonly string[] => replicas.map(({ name }) => name);

/**
 * Only a paused link blocks the action. A link that is reported as down may already be back, so it is worth a
 * try.
 */
const linkObstacle = ({ name, link }: SiteStatus): string | false =>
  link === 'paused' && `Resume the link to ${name} first.`;

function SwitchDialog({ site, replicas }: Props) {
  const accepts = useSignal(false);
  const warnings = replicas.flatMap(({ name, standby }) =>
    (standby?.warnings ?? []).map((text) => `${name}: ${text}`),
  );
  return (
    <ActionDialog
      action={{ ...switchAction(site.name, namesOf(replicas), accepts.value), obstacle: linkObstacle(site) }}
    >
      {warnings.length > 0 && (
        <ul>
          {warnings.map((text) => (
            <li key={text}>{text}</li>
          ))}
        </ul>
      )}
      <CheckField
        label="Accept differences"
        hint="A guest whose standby lacks some of its settings may not work there."
        value={accepts}
      />
    </ActionDialog>
  );
}

function PromoteDialog({ site, replicas }: Props) {
  const point = useSignal('');
  const ignore_peer = useSignal(false);
  const points = replicas[0]!.points
    .map(
      ({ id, time, local, doubt }): Option => [
        id,
        `${local ? 'The disks of this site, saved on ' : ''}${dateTime(time)}${doubt ? ' (doubtful)' : ''}`,
      ],
    )
    .reverse();
  return (
    <ActionDialog action={promoteAction(site.name, namesOf(replicas), point.value, ignore_peer.value)}>
      {replicas.length === 1 && (
        <SelectField
          label="Recovery point"
          value={point}
          options={[['', 'Newest data at this site'], ...points]}
        />
      )}
      <CheckField
        label={`Promote even if ${site.name} answers`}
        hint="Its guests are then killed."
        value={ignore_peer}
      />
    </ActionDialog>
  );
}

/** Each button acts on those of the instances whose role allows it. */
export function SiteButtons({ site, replicas }: Props) {
  const having = (wanted: ReplicaStatus['role']) => replicas.filter(({ role }) => role === wanted);
  const [standbys, diverged] = [having('standby'), having('diverged')];
  const primaries = having('primary').filter(({ every_s }) => every_s !== null);
  const uncompared = diverged.filter(({ promoted_uncompared }) => promoted_uncompared);
  const promotable = standbys.length > 0 ? standbys : diverged;
  return (
    <>
      {standbys.length > 0 && (
        <Button small onClick={() => confirmAction(rehearseAction(site.name, namesOf(standbys)))}>
          Rehearse
        </Button>
      )}
      {primaries.length > 0 && (
        <Button
          small
          onClick={() =>
            confirmAction({ ...replicateAction(site.name, namesOf(primaries)), obstacle: linkObstacle(site) })
          }
        >
          Replicate now
        </Button>
      )}
      {primaries.length > 0 && (
        <Button small onClick={() => openDialog(<SwitchDialog site={site} replicas={primaries} />)}>
          Switch to {site.name}
        </Button>
      )}
      {diverged.length > 0 && (
        <Button
          small
          onClick={() => confirmAction(releaseAction(site.name, namesOf(diverged), namesOf(uncompared)))}
        >
          Release
        </Button>
      )}
      {promotable.length > 0 && (
        <Button small onClick={() => openDialog(<PromoteDialog site={site} replicas={promotable} />)}>
          Promote
        </Button>
      )}
    </>
  );
}
