/** Instances that should run, and do not or may not. */

import { waitForSite, waitForTurn } from '../../../../../config/ha/cold-start.ts';
import { waitsForHost } from '../../../../../config/ha/planned-shutdown.ts';
import type { Instance, Node } from '../../../../../config/model.ts';
import { reportedEnding } from '../../../../../ops/guest-endings.ts';
import { isLost } from '../../../../../ops/opcodes/common/lookup.ts';
import { hangText } from '../../../../../ops/opcodes/disk/stalled-storage.ts';
import { jobInTheWay } from '../../../../cluster/ha/repair/delayed-repairs.ts';
import { causesOn, formerCauses } from '../../causes.ts';
import {
  aboutInstance,
  type Facts,
  instanceState,
  isGuestUnsettled,
  isInMaintenance,
  isReachable,
  isYoung,
  reportOf,
  shouldRun,
} from '../../facts.ts';
import { absenceId } from '../../ids.ts';
import {
  defineProblems,
  type Found,
  maintenance_s,
  sentence,
  usual_delay_s,
  type VerifyLine,
} from '../../problem.ts';
import { absenceText } from '../../replica-state.ts';

function absentNodeLine({ name, offline, health }: Node): VerifyLine {
  const what = `should run on node ${name}, which is ${offline ? 'marked offline' : health}`;
  return { type: 'ERROR', code: 'EINSTANCEBADNODE', what };
}

function down(facts: Facts, instance: Instance, node: Node): Found<'instance-down'> | null {
  const is_repaired = facts.jobs.repairs.has(instance.uuid);
  const { job, effect = 'none' } = facts.jobs.holders.get(instance.uuid) ?? {};
  // An administrator's job, such as a reboot, stops the guest on purpose.
  const on_purpose = effect !== 'none' && !is_repaired && !isLost(node);
  if (on_purpose && isYoung(facts, job)) return null;
  // A guest may be waiting for its turn in the start order, but only at its first start after the whole
  // cluster was down (a cold start). A guest that has run since then is restarted by a repair job.
  const turn =
    is_repaired || isLost(node)
      ? null
      : (waitForSite(facts.state, instance) ?? waitForTurn(facts.state, instance));
  const planned = on_purpose || waitsForHost(instance, node) || turn !== null;
  const hang = hangText(instance, node.name, reportOf(facts, node));
  const delay = jobInTheWay(facts.jobs, instance.uuid) ?? turn ?? (hang && `it ${hang}`);
  // If nothing will restart the guest, alert quickly, so that it is in the same message as its node's
  // failure.
  const unplanned_s = (isLost(node) || hang !== null) && !is_repaired ? 5 : usual_delay_s;
  return {
    ...aboutInstance(instance),
    kind: 'instance-down',
    reason: isLost(node) ? 'node-down' : 'instance-down',
    severity: planned ? 'warning' : 'critical',
    text: `Instance ${instance.name} should be running but is not.`,
    detail: [
      `Its node ${node.name} is ${isLost(node) ? 'down' : 'up'}.`,
      sentence('How it ended', reportedEnding(instance, reportOf(facts, node))?.text ?? ''),
      sentence('Reason', delay ?? ''),
    ]
      .filter((part) => part !== '')
      .join(' '),
    next: is_repaired
      ? 'Wait for the repair job that is starting it.'
      : on_purpose
        ? 'Wait for that job, or cancel it.'
        : turn !== null
          ? 'Wait for its turn.'
          : hang !== null
            ? 'Repair its storage.'
            : 'Find out why it was not restarted.',
    verify: [
      isLost(node)
        ? absentNodeLine(node)
        : { what: `should be running on node ${node.name} but is not`, is_fallback: hang !== null },
    ],
    since: isLost(node) ? node.health_since : null,
    causes: [...causesOn(facts, node, instance), ...(is_repaired ? formerCauses(facts, instance) : [])],
    alert_after_s: planned ? maintenance_s : unplanned_s,
  };
}

/** Reports a guest that may still run on a node that does not report, so that nothing restarts it. */
function unknown(facts: Facts, instance: Instance, node: Node): Found<'instance-unknown'> | null {
  if (facts.leader === null || (isReachable(facts, node) && !node.offline)) return null;
  const { name } = instance;
  const is_gone = isLost(node) || node.offline;
  const planned = !node.offline && isInMaintenance(facts, node);
  return {
    ...aboutInstance(instance),
    kind: 'instance-unknown',
    severity: is_gone && !planned ? 'critical' : 'warning',
    text: `It is not known whether instance ${name} is running, because its node is ${absenceText(node)}.`,
    detail: `Its node is ${node.name}.`,
    next: 'Bring its node back, or find out how it can run on another one.',
    verify: [
      is_gone
        ? absentNodeLine(node)
        : { what: `may not be running, because node ${node.name} is unreachable` },
    ],
    causes: [absenceId(node)],
    since: isLost(node) ? node.health_since : null,
    alert_after_s: planned ? maintenance_s : usual_delay_s,
  };
}

export const entry = defineProblems({
  kinds: {
    'instance-down': {
      meaning:
        'The instance should run and does not, or its storage hangs. It is a warning if the stop is planned. The alert follows after 5 s if its node is lost or its storage hangs, and no repair has begun.',
      remedy: 'Follow `skein instance why`.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEDOWN',
      verify_as: 'ERROR',
      runbook: 'guest-does-not-start',
    },
    'instance-unknown': {
      meaning:
        'The instance should run on a node that does not report, and nothing proves that its guest has ended. It is a warning until the node is lost or offline.',
      remedy: 'Bring the node back, or confirm that it is off.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEBADNODE',
      runbook: 'host-died',
    },
  },
  find: (facts) =>
    facts.state
      .list('instances')
      .filter(shouldRun)
      .flatMap((instance) => {
        const node = facts.state.get('nodes', instance.owner.node);
        const state = instanceState(facts, instance);
        if (node === undefined || state === 'running') return [];
        return (state === 'down' ? down : unknown)(facts, instance, node) ?? [];
      }),
  isUndecided: isGuestUnsettled,
});
