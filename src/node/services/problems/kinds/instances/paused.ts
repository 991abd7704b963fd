/** Guests that have a process, but are paused or hung. */
import type { Instance, Node } from '../../../../../config/model.ts';
import { haltRemedy, haltText } from '../../../../../ops/guest-halts.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { fullPoolCauses, fullPoolsOn } from '../../causes.ts';
import { aboutInstance, type Facts, isGuestUnsettled, isYoung, reports, shouldRun } from '../../facts.ts';
import { defineProblems, type Found, maintenance_s, usual_delay_s } from '../../problem.ts';

type Guest = LiveNode['guests'][number];

function diskFull(facts: Facts, instance: Instance, node: Node, disk: number): Found<'instance-disk-full'> {
  return {
    ...aboutInstance(instance),
    kind: 'instance-disk-full',
    text: `Instance ${instance.name} is paused because the storage of its disk ${disk} is full.`,
    next: 'Free some space. The guest then continues by itself.',
    causes: [...fullPoolCauses(facts, instance), ...fullPoolsOn(facts, node)],
  };
}

/** A pause that a job may have caused is left out at first, and is then only a warning. */
function halted(
  facts: Facts,
  instance: Instance,
  node: Node,
  { epoch, halt }: Guest,
): Found<'instance-paused'> | [] {
  const { name, uuid, owner } = instance;
  if (owner.epoch !== epoch || owner.node !== node.uuid || !shouldRun(instance)) return [];
  const job = halt === 'signal' || halt === 'monitor' ? undefined : facts.jobs.holders.get(uuid)?.job;
  if (job !== undefined && isYoung(facts, job)) return [];
  // Some hypervisors and earlier releases do not say why a guest is paused.
  const what = halt ? haltText(halt) : 'is paused';
  const remedy = haltRemedy(facts.state, instance, halt ?? 'start', facts.wall_s);
  const where = halt && halt !== 'start' ? `${what} (node ${node.name})` : `is paused on node ${node.name}`;
  return {
    ...aboutInstance(instance),
    kind: 'instance-paused',
    text: `Instance ${name} ${what}.`,
    next: `${remedy.charAt(0).toUpperCase()}${remedy.slice(1)}`,
    verify: [
      {
        what: `${where}; ${remedy}`,
        has_remedy: true,
        type: job || halt === 'no-answer' ? 'WARNING' : 'ERROR',
      },
    ],
    ...((halt === 'start' || halt === 'no-answer') && { severity: 'warning' }),
    ...(job && { severity: 'warning', alert_after_s: usual_delay_s }),
    ...(halt === 'start' && { alert_after_s: maintenance_s }),
  };
}

export const entry = defineProblems({
  kinds: {
    'instance-paused': {
      meaning:
        'The guest has a process, but [does not run](kvm.md#run-states). It is a warning if a job may have paused it, if its monitor does not answer, or if it was started paused, which counts as maintenance. During a job, the alert waits longer.',
      remedy: 'Resume or restart it.',
      severity: 'critical',
      alert_after_s: 20,
      code: 'EINSTANCEDOWN',
    },
    'instance-disk-full': {
      meaning: 'The guest is paused because its storage is full.',
      remedy: 'Free some space.',
      severity: 'critical',
      alert_after_s: 10,
      code: 'EINSTANCEFAULTYDISK',
      runbook: 'disk-full',
    },
  },
  find: (facts) =>
    reports(facts).flatMap(({ node, report }) =>
      report.guests.flatMap((guest): Found<'instance-paused' | 'instance-disk-full'> | [] => {
        const [full] = guest.full_disks ?? [];
        const is_paused = full !== undefined || guest.halt !== undefined || guest.state === 'paused';
        const instance = is_paused ? facts.state.get('instances', guest.uuid) : undefined;
        if (instance === undefined) return [];
        return full === undefined
          ? halted(facts, instance, node, guest)
          : diskFull(facts, instance, node, full);
      }),
    ),
  isUndecided: isGuestUnsettled,
});
