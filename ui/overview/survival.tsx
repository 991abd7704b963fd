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
  if (stale_s !== null || redundancy.survives === null) return ['Unknown'];
  if (redundancy.survives) return ['Yes', 'Every running guest would restart'];
  if (problems.some(({ kind }) => kind === 'failover-held')) return ['No', 'Automatic failover is on hold'];
  const { count = 0, first = [] } = redundancy.unprotected ?? {};
  if (count > 0)
    return [
      'No',
      <>
        {count > first.length ? plural(count, 'guest') : <Links to="instances" names={first} />} would stay
        down
      </>,
    ];
  return [
    'No',
    redundancy.failing.length > 0 && (
      <>
        Not a failure of <Links to="nodes" names={redundancy.failing} />
      </>
    ),
  ];
}

export function Survival({ health }: { readonly health: Health }) {
  const [value, hint] = verdictOf(health);
  return <Stat label="Survives a host failure" value={value} hint={hint} />;
}
