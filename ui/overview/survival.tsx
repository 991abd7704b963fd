/** Whether the guests would restart after the failure of a host. Free capacity alone is not enough for that. */
import type { ComponentChildren } from 'preact';
import type { Health } from '../../src/node/services/health/health-types.ts';
import { Links } from '../components/links.tsx';
import { Stat } from '../components/page.tsx';

function verdictOf({
  nodes,
  redundancy,
  problems,
  stale_s,
}: Health): readonly [value: string, hint?: ComponentChildren] {
  if (nodes.total === 1) return ['No', 'There is only one host'];
  // The last result says nothing while no guest can fail over.
  if (stale_s !== null) return ['Unknown'];
  if (problems.some(({ kind }) => kind === 'failover-held')) return ['No', 'Automatic failover is on hold'];
  const out_of_sync = problems.flatMap(({ kind, subject }) =>
    kind === 'replica-out-of-sync' ? subject.name : [],
  );
  if (out_of_sync.length > 0)
    return [
      'No',
      <>
        <Links to="instances" names={out_of_sync} /> would stay down
      </>,
    ];
  // The causes above make this false too, but their hints say more.
  if (redundancy.survives === false)
    return [
      'No',
      <>
        Not a failure of <Links to="nodes" names={redundancy.failing} />
      </>,
    ];
  return redundancy.survives ? ['Yes', 'There is N+1 capacity for HA-managed guests'] : ['Unknown'];
}

export function Survival({ health }: { readonly health: Health }) {
  const [value, hint] = verdictOf(health);
  return <Stat label="Survives a host failure" value={value} hint={hint} />;
}
