import type { ReplicaStatus, SiteStatus } from '../../src/node/local/sites/status/status-types.ts';
import { Badge, SiteRoleBadge } from '../components/badge.tsx';
import { InstanceLink } from '../components/links.tsx';
import type { Column } from '../components/table.tsx';
import { ago, duration, sentence, unknown_value } from '../format.ts';

function Rehearsal({ standby }: Pick<ReplicaStatus, 'standby'>) {
  if (!standby?.rehearsal) return <>{standby ? 'Never' : unknown_value}</>;
  const { time, error } = standby.rehearsal;
  return (
    <>
      <Badge tone={error ? 'bad' : 'ok'}>{error ? 'Failed' : 'Passed'}</Badge> {ago(time)}
    </>
  );
}

const notesOf = ({ conflict, removed, error, standby }: ReplicaStatus): string =>
  [
    conflict && 'it is in conflict with the other site',
    removed && 'it is promoted only if you select it',
    error,
    standby?.comparison?.damage?.text,
    standby?.comparison?.error,
    standby?.obstacle,
    standby?.rehearsal?.error,
    ...(standby?.warnings ?? []),
  ]
    .flatMap((note) => (note ? sentence(note) : []))
    .join(' ');

export const replicaColumns = (site: SiteStatus): readonly Column<ReplicaStatus>[] => [
  { title: 'Instance', cell: ({ name }) => <InstanceLink name={name} />, sort: ({ name }) => name },
  { title: 'Here', cell: ({ role }) => <SiteRoleBadge site_role={role} />, sort: ({ role }) => role },
  {
    title: `At ${site.name}${site.link === 'up' ? '' : ' (last known)'}`,
    cell: ({ peer_role, removed }) =>
      removed ? 'Removed' : peer_role ? <SiteRoleBadge site_role={peer_role} /> : unknown_value,
  },
  {
    title: 'Age of standby',
    cell: ({ age_s, overdue }) =>
      overdue ? <Badge tone="warn">{duration(age_s)}, overdue</Badge> : duration(age_s),
    sort: ({ age_s }) => age_s,
  },
  { title: 'Every', wide: true, cell: ({ every_s }) => duration(every_s) },
  { title: 'Recovery points', wide: true, cell: ({ standby }) => standby?.point_count ?? unknown_value },
  { title: 'Last rehearsal', wide: true, cell: ({ standby }) => <Rehearsal standby={standby} /> },
  { title: 'Problems', cell: (replica) => notesOf(replica) || unknown_value },
];
