/** Guests that run in slow software emulation instead of KVM, although no administrator chose that. */
import { hypervisorHas } from '../../../../../config/hypervisors/index.ts';
import type { Node } from '../../../../../config/model.ts';
import { fillHvParams } from '../../../../../config/params.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { type Facts, instanceSubject, lacksReport, nodeSubject, reports } from '../../facts.ts';
import { probeProblemId } from '../../ids.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

function* emulation(
  { state, cluster }: Facts,
  node: Node,
  { accelerator, guests }: LiveNode,
): Iterable<Found<'kvm-unavailable' | 'instance-emulated'>> {
  if (accelerator === undefined || accelerator.emulation_allowed) return;
  const probe_id = probeProblemId(node, { kind: 'host-changed', id: 'kvm' });
  const qemu = cluster.enabled_hypervisors.find((name) => hypervisorHas(name, 'qemu'));
  const takes_guests = qemu !== undefined && node.vm_capable;
  if (accelerator.accel === 'tcg' && takes_guests && cluster.hvparams[qemu]?.['kvm_flag'] !== 'disabled')
    yield {
      kind: 'kvm-unavailable',
      subject: nodeSubject(node),
      text: `KVM does not work on node ${node.name}.`,
      ...saying(`would emulate new guests, which is slow (${accelerator.reason})`),
      next: 'Run "skein host check" there, or accept emulation.',
      command: 'skein cluster modify -H kvm:kvm_flag=disabled',
      same_as: [probe_id],
    };
  for (const { uuid, accel } of guests) {
    const instance = accel === 'tcg' ? state.get('instances', uuid) : undefined;
    if (!instance || fillHvParams(cluster, instance)['kvm_flag'] === 'disabled') continue;
    const { name } = instance;
    const accept = `skein instance modify -H kvm_flag=disabled ${name}`;
    const has_kvm = accelerator.accel === 'kvm';
    yield {
      kind: 'instance-emulated',
      subject: instanceSubject(instance),
      text: `Instance ${name} runs without KVM.`,
      ...saying(`is emulated on node ${node.name}, which is slow`),
      next: has_kvm
        ? 'KVM works there now, so restart the instance.'
        : 'Make KVM work there and restart the instance, or accept emulation.',
      command: has_kvm ? `skein instance reboot ${name}` : accept,
      causes: [probe_id, `kvm-unavailable/${node.name}`],
    };
  }
}

const common = { severity: 'warning', alert_after_s: usual_delay_s } as const;

export const entry = defineProblems({
  kinds: {
    'kvm-unavailable': {
      ...common,
      code: 'ENODEHV',
      meaning: 'A node would emulate new guests, because KVM does not work there.',
      remedy: 'Enable KVM, or set `kvm_flag=disabled`.',
    },
    'instance-emulated': {
      ...common,
      code: 'EINSTANCEUNSUITABLENODE',
      verify_as: 'ERROR',
      meaning: 'A guest is emulated, although its `kvm_flag` does not ask for that.',
      remedy: 'Enable KVM, and restart the guest.',
    },
  },
  find: (facts) => reports(facts).flatMap(({ node, report }) => [...emulation(facts, node, report)]),
  isUndecided: lacksReport,
});
