/**
 * Reports guests that automatic repair would leave down after their host's failure, even if other nodes have
 * the capacity. Pure.
 */
import { outlivesItsHost, policyOfTags } from '../../../config/ha/protected.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { guardWouldChange } from '../../../ops/opcodes/common/lookup.ts';
import { whyNoFailover } from '../../cluster/ha/no-failover.ts';
import { clusterSubject, type Facts, type Finding, instanceState, isReachable, shouldRun } from './facts.ts';
import { aboutInstance } from './instance-problems.ts';
import { maintenance_s } from './node-problems.ts';

/**
 * The running guests that would stay down after the failure of their node, whatever capacity the others have.
 */
export function guestsWithoutFailover(
  facts: Facts,
): readonly { readonly node: Node; readonly name: string }[] {
  const { state } = facts;
  const waived = new Set(facts.stranded?.waived);
  return state
    .list('nodes')
    .filter((node) => isReachable(facts, node))
    .flatMap((node) => {
      const askPlanner = whyNoFailover(facts, [node]);
      // The lack of a target is a problem of its own.
      const staysDown = (instance: Instance): boolean =>
        waived.has(instance.name) || (askPlanner(instance)?.cause ?? 'no-target') !== 'no-target';
      return state
        .find('instances', `owner ${node.uuid}`)
        .filter((one) => shouldRun(one) && staysDown(one))
        .map(({ name }) => ({ node, name }));
    });
}

function unprotected(instance: Instance): Finding {
  return {
    ...aboutInstance(instance),
    id: `instance-unprotected/${instance.name}`,
    kind: 'instance-unprotected',
    severity: 'warning',
    text: `Instance ${instance.name} will not fail over, because it was not HA-managed when it was started.`,
    detail: '',
    next: 'Protect it, which takes a live migration or a restart.',
    command: `skein ha protect ${instance.name}`,
    since: null,
    alert_after_s: 60,
  };
}

function suspension({ state, cluster, wall_s }: Facts): readonly [reason: string, command: string] | null {
  if (state.get('meta', meta_key)?.disarmed) return ['HA is disarmed', 'skein ha arm'];
  if (isWatcherPaused(cluster.tags, wall_s)) return ['the watcher is paused', 'gnt-cluster watcher continue'];
  return policyOfTags(cluster.tags, wall_s) === 'off' ? ['repair is suspended', 'skein repair resume'] : null;
}

function suspended(facts: Facts): readonly Finding[] {
  const found = suspension(facts);
  if (found === null) return [];
  return [
    {
      id: 'failover-suspended',
      kind: 'failover-suspended',
      severity: 'warning',
      subject: clusterSubject(facts),
      text: `Instances will not fail over, because ${found[0]}.`,
      detail: '',
      next: 'End that when your maintenance is over.',
      command: found[1],
      since: null,
      alert_after_s: maintenance_s,
    },
  ];
}

export function protectionProblems(facts: Facts): readonly Finding[] {
  const { state, wall_s } = facts;
  const unguarded = state
    .list('instances')
    .filter((instance) => !instance.guarded && shouldRun(instance) && outlivesItsHost(instance, []))
    .filter((instance) => instanceState(facts, instance) === 'running')
    .filter(({ uuid }) => guardWouldChange(state, uuid, wall_s));
  return [...suspended(facts), ...unguarded.map(unprotected)];
}
