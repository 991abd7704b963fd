/** The sizes and the storage that instances may have, in the cluster and in each node group. */

import type { IPolicy, SpecRange } from '../../src/config/cluster/ipolicy.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, type Fact, Facts, Grid } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { mib } from '../format.ts';
import { inheritPolicy, limits } from './actions.ts';
import { PolicyDialog, type PolicyProps } from './policy-dialog.tsx';

interface ClusterRow {
  readonly ipolicy: IPolicy;
  readonly enabled_disk_templates: readonly string[];
}

interface GroupRow {
  readonly name: string;
  readonly ipolicy: IPolicy;
  readonly custom_ipolicy: Partial<IPolicy> | null;
}

const load = (): Promise<[ClusterRow[], GroupRow[]]> =>
  Promise.all([
    query<ClusterRow>('cluster', ['ipolicy', 'enabled_disk_templates']),
    may('group', 'read') ? query<GroupRow>('group', ['name', 'ipolicy', 'custom_ipolicy']) : [],
  ]);

const factsOf = ({ min, max }: SpecRange): readonly Fact[] =>
  limits.map(({ key, label, is_size }) => [
    label,
    [min[key], max[key]].map((value) => (is_size ? mib(value) : value)).join(' to '),
  ]);

function PolicyCard({ inherits, ...props }: PolicyProps & { readonly inherits: boolean }) {
  const { group, policy } = props;
  const actions = may('cluster', 'modify') && (
    <>
      {group !== null && !inherits && (
        <Button onClick={() => confirmAction(inheritPolicy(group))}>Use the cluster's limits</Button>
      )}
      <Button
        label={`Edit the policy of ${group ?? 'the cluster'}`}
        onClick={() => openDialog(<PolicyDialog {...props} />)}
      >
        Edit
      </Button>
    </>
  );
  return (
    <Card title={group === null ? 'Cluster' : `Node group ${group}`} actions={actions}>
      {inherits ? (
        <p class="muted">It uses the cluster's limits.</p>
      ) : (
        <>
          {policy.minmax.map((range, at) => (
            <div key={at} class="stack">
              {at > 0 && <h3>Or</h3>}
              <Facts items={factsOf(range)} />
            </div>
          ))}
          <Facts items={[['Storage', policy['disk-templates'].join(', ')]]} />
        </>
      )}
    </Card>
  );
}

export function PolicyTab() {
  return (
    <Loaded resource={useResource('instance policies', load, { on: ['job'] })}>
      {([[cluster], groups]) =>
        cluster && (
          <Grid>
            <PolicyCard
              group={null}
              policy={cluster.ipolicy}
              enabled_templates={cluster.enabled_disk_templates}
              inherits={false}
            />
            {groups.map(
              ({ name, ipolicy, custom_ipolicy: own }) =>
                own && (
                  <PolicyCard
                    key={name}
                    group={name}
                    policy={ipolicy}
                    enabled_templates={cluster.enabled_disk_templates}
                    inherits={!own.minmax && !own['disk-templates']}
                  />
                ),
            )}
          </Grid>
        )
      }
    </Loaded>
  );
}
