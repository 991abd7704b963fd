/** Members of device pools that do not work, and the running guests that have lost them. */
import { memberName, whyWithdrawn } from '../../../../../config/devices/pools.ts';
import { guestWith, memberProblem } from '../../../../../ops/planning/device-view.ts';
import { type Facts, instanceSubject, lacksReport, nodeSubject, reports } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

function* find(facts: Facts): Iterable<Found<'device-unusable' | 'device-lost'>> {
  const { state } = facts;
  const pools = state.list('device_pools');
  for (const { node, report } of pools.length > 0 ? reports(facts) : [])
    for (const pool of pools)
      for (const member of pool.members) {
        const problem = member.node === node.uuid && memberProblem(state, member, report);
        if (!problem) continue;
        const name = memberName(state, member);
        const instance = state.get('instances', guestWith(report, member.uuid)?.uuid ?? '');
        if (instance !== undefined)
          yield {
            kind: 'device-lost',
            subject: instanceSubject(instance),
            id: `device-lost/${instance.name}/${member.address}`,
            text: `Instance ${instance.name} has lost a device of pool ${pool.name}.`,
            ...saying(`has lost device ${name}: ${problem}`),
            next: 'Plug the device in again, or restart the instance so that it gets a spare.',
            command: `skein instance reboot ${instance.name}`,
          };
        else
          yield {
            kind: 'device-unusable',
            subject: nodeSubject(node),
            id: `device-unusable/${node.name}/${member.address}`,
            text: `Device ${name} of pool ${pool.name} ${whyWithdrawn(state, member) ? 'is withdrawn' : 'cannot be used'}.`,
            ...saying(`cannot use device ${member.address} of pool ${pool.name}: ${problem}`),
            next: 'Repair the device, or remove it from its pool.',
            command: `skein device list ${node.name}`,
          };
      }
}

export const entry = defineProblems({
  kinds: {
    'device-unusable': {
      meaning: 'A device of a pool is missing, is needed by its host, or was withdrawn after a failed reset.',
      remedy: 'Run `skein device list`, which gives the cause.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ENODEHV',
    },
    'device-lost': {
      meaning: 'A device that a running guest uses has failed or was unplugged.',
      remedy: 'Plug it in again, or restart the guest.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEUNSUITABLENODE',
    },
  },
  find: (facts) => [...find(facts)],
  isUndecided: lacksReport,
});
