/** Faults of single disks. Most of them are the details of another problem of the instance. */
import type { Instance } from '../../../../../config/model.ts';
import { remarkReason, remarkText } from '../../../../../errors/error-info.ts';
import type { Reason } from '../../../../../errors/reasons.ts';
import { diskRemarks } from '../../../../../ops/opcodes/disk/disk-problems.ts';
import { aboutInstance, type Facts, lacksReport, reportOf } from '../../facts.ts';
import { storageFaultIds } from '../../ids.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

/** The kinds of problems that report the same fault as a remark with this reason. */
const same_kinds: Partial<Record<Reason, readonly string[]>> = {
  other: ['instance-down', 'replica-out-of-sync'],
  'no-space': ['instance-disk-full'],
  'replica-outdated': ['replica-outdated', 'replica-out-of-sync'],
  'replica-out-of-sync': ['replica-out-of-sync'],
};

function faultsOf(facts: Facts, instance: Instance): readonly Found<'disk-failing'>[] {
  const node = facts.state.get('nodes', instance.owner.node);
  if (node === undefined) return [];
  return diskRemarks(facts.state, instance, reportOf(facts, node)).map((remark) => {
    const reason = remarkReason(remark);
    return {
      ...aboutInstance(instance),
      kind: 'disk-failing',
      reason,
      text: `A disk of instance ${instance.name} has a fault.`,
      ...saying({ what: remarkText(remark), has_remedy: true }),
      next: 'Check the storage of its node, and move the instance to another one.',
      same_as: (same_kinds[reason] ?? []).map((kind) => `${kind}/${instance.name}`),
      causes: storageFaultIds(node),
    };
  });
}

export const entry = defineProblems({
  kinds: {
    'disk-failing': {
      meaning: "A guest's disk, UEFI variables or TPM had an I/O error that no other problem explains.",
      remedy: 'Check the storage of its node, and move the instance.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEFAULTYDISK',
    },
  },
  find: (facts) => facts.state.list('instances').flatMap((instance) => faultsOf(facts, instance)),
  isUndecided: lacksReport,
});
