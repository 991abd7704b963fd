/**
 * Whether the guests would restart after the failure of a host. Free capacity alone is not enough for that.
 */
import type { ComponentChildren } from 'preact';
import type { Health } from '../../src/node/services/health/health-types.ts';
import { Links } from '../components/links.tsx';
import { Stat } from '../components/page.tsx';
import { plural } from '../format.ts';

function verdictOf({
  nodes,
  redundancy,
  problems,
  stale_s,
}: Health): readonly [value: string, hint?: ComponentChildren] {
  if (nodes.total === 1) return ['No', 'There is only one host'];
  // The health data is stale, so the last result may no longer hold.
  if (stale_s !== null) return ['Unknown'];
  if (problems.some(({ kind }) => kind === 'failover-held')) return ['No', 'Automatic failover is on hold'];
  // Report out-of-sync replicas first, because they are a new problem, while guests on local disks are a
  // deliberate choice.
  const out_of_sync = problems.flatMap(({ kind, subject }) =>
    kind === 'replica-out-of-sync' ? subject.name : [],
  );
  const { count = 0, first = [] } =
    out_of_sync.length > 0
      ? { count: out_of_sync.length, first: out_of_sync }
      : (redundancy.unprotected ?? {});
  if (count > 0)
    return [
      'No',
      <>
        {count > first.length ? plural(count, 'guest') : <Links to="instances" names={first} />} would stay
        down
      </>,
    ];
  // The causes above also make `survives` false, but they come first because their hints are more specific.
  if (redundancy.survives === false)
    return [
      'No',
      <>
        Not a failure of <Links to="nodes" names={redundancy.failing} />
      </>,
    ];
  return redundancy.survives ? ['Yes', 'Every running guest would restart'] : ['Unknown'];
}

export function Survival({ health }: { readonly health: Health }) {
  const [value, hint] = verdictOf(health);
  return <Stat label="Survives a host failure" value={value} hint={hint} />;
}
