/** Replicated instances that have no secondary replica, or have it on a node that does not report. */
import type { Instance, Node } from '../../../../../config/model.ts';
import { isLost } from '../../../../../ops/opcodes/common/lookup.ts';
import { type Facts, instanceSubject, isInMaintenance, isReachable } from '../../facts.ts';
import { absenceId } from '../../ids.ts';
import { defineProblems, type Found, maintenance_s, usual_delay_s } from '../../problem.ts';
import { absenceText, replicaState } from '../../replica-state.ts';

function missing(instance: Instance, disks: readonly number[]): Found<'replica-missing'> {
  return {
    kind: 'replica-missing',
    subject: instanceSubject(instance),
    text: `Instance ${instance.name} has no secondary replica, so it cannot fail over.`,
    verify: disks.map((index) => ({ what: `disk/${index} has no secondary replica` })),
    next: 'Create one.',
    command: `skein instance replace-disks ${instance.name}`,
  };
}

function unreachable(facts: Facts, instance: Instance, node: Node): Found<'replica-unreachable'> {
  const condition = absenceText(node);
  const is_planned = !node.offline && isInMaintenance(facts, node);
  return {
    kind: 'replica-unreachable',
    subject: instanceSubject(instance),
    text: `The secondary replica of ${instance.name} is on a node that is ${condition}, so the instance cannot fail over.`,
    detail: `That node is ${node.name}.`,
    next: 'Bring that node back, or replace the replica.',
    command: `skein instance replace-disks ${instance.name}`,
    causes: [absenceId(node)],
    since: isLost(node) ? node.health_since : null,
    alert_after_s: is_planned ? maintenance_s : isLost(node) ? 0 : usual_delay_s,
  };
}

const common = {
  severity: 'warning',
  alert_after_s: usual_delay_s,
  code: 'EINSTANCEFAULTYDISK',
  runbook: 'mirror-out-of-sync',
} as const;

export const entry = defineProblems({
  kinds: {
    'replica-missing': {
      ...common,
      meaning: 'A replicated instance has only one replica.',
      remedy: 'Run `skein instance replace-disks`.',
    },
    'replica-unreachable': {
      ...common,
      meaning:
        'The secondary replica is on a node that is unreachable, down or offline. The alert follows at once if that node is lost.',
      remedy: 'Bring the node back, or replace the replica.',
    },
  },
  find: (facts) =>
    facts.state
      .list('instances')
      .flatMap((instance): Found<'replica-missing' | 'replica-unreachable'> | [] => {
        if (instance.forthcoming) return [];
        const found = replicaState(facts.state, instance, (node) => isReachable(facts, node));
        if (found?.is === 'single') return missing(instance, found.disks);
        const [node] = found?.is === 'unobserved' && facts.leader !== null ? found.nodes : [];
        return node && node.uuid !== instance.owner.node ? unreachable(facts, instance, node) : [];
      }),
});
