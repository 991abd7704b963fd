/**
 * Guests that automatic repair would leave down after their host's failure, whatever capacity others have.
 */
import { tiedDevice } from '../../../../../config/devices/pools.ts';
import { outlivesItsHost } from '../../../../../config/ha/protected.ts';
import type { Instance, Node } from '../../../../../config/model.ts';
import { guardWouldChange } from '../../../../../ops/opcodes/common/lookup.ts';
import { whyNoFailover } from '../../../../cluster/ha/no-failover.ts';
import {
  type Facts,
  instanceState,
  instanceSubject,
  isReachable,
  lacksReport,
  nodeName,
  shouldRun,
} from '../../facts.ts';
import { defineProblems, type Found, usual_delay_s } from '../../problem.ts';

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

function unprotected(facts: Facts, instance: Instance): Found<'instance-unprotected'> {
  const node = nodeName(facts, instance.owner.node);
  return {
    kind: 'instance-unprotected',
    subject: instanceSubject(instance),
    text: `Instance ${instance.name} will not fail over, because it was not HA-managed when it was started.`,
    verify: [
      {
        what: `is not HA-managed and will not fail over if node ${node} goes down, because HA did not apply when it was started`,
      },
    ],
    next: 'Protect it, which takes a live migration or a restart.',
    command: `skein ha protect ${instance.name}`,
  };
}

export const entry = defineProblems({
  kinds: {
    'instance-unprotected': {
      meaning: 'The guest should fail over, but was not HA-managed when it started.',
      remedy: 'Run `skein ha protect`.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEPOLICY',
    },
  },
  find: (facts) =>
    facts.state
      .list('instances')
      .filter((instance) => !instance.guarded && shouldRun(instance) && outlivesItsHost(instance, []))
      .filter((instance) => tiedDevice(instance) === undefined)
      .filter((instance) => instanceState(facts, instance) === 'running')
      .filter(({ uuid }) => guardWouldChange(facts.state, uuid, facts.wall_s))
      .map((instance) => unprotected(facts, instance)),
  isUndecided: lacksReport,
});
