/** Objects of the configuration that contradict each other. The commands refuse to create most of them. */
import type { Instance } from '../../../../../config/model.ts';
import { ofConfiguration } from '../../cached.ts';
import { clusterSubject, type Facts, instanceSubject } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s, type VerifyLine } from '../../problem.ts';

type Configuration = Pick<Facts, 'state' | 'cluster'>;

function* brokenReferences({ state }: Configuration): Iterable<VerifyLine> {
  for (const { name, group } of state.list('nodes'))
    if (state.get('groups', group) === undefined)
      yield { object: ['node', name], what: `is in node group ${group}, which does not exist` };
  const used = new Set<string>();
  for (const { name, owner, disks, retired } of state.list('instances')) {
    const object = ['instance', name] as const;
    if (state.get('nodes', owner.node) === undefined)
      yield { object, code: 'EINSTANCEBADNODE', what: `belongs to the unknown node ${owner.node}` };
    for (const uuid of disks) {
      used.add(uuid);
      if (state.get('disks', uuid) === undefined)
        yield {
          object,
          code: 'EINSTANCEMISSINGDISK',
          what: `has disk ${uuid}, which is not in the configuration`,
        };
    }
    for (const { uuid } of retired?.disks ?? []) used.add(uuid);
  }
  for (const { uuid, detached } of state.list('disks'))
    if (!used.has(uuid) && detached === undefined)
      yield { code: 'ECLUSTERDANGLINGDISKS', what: `disk ${uuid} does not belong to any instance` };
}

function broken(facts: Configuration): readonly Found<'configuration-broken'>[] {
  const lines = [...brokenReferences(facts)];
  if (lines.length === 0) return [];
  return [
    {
      kind: 'configuration-broken',
      subject: clusterSubject(facts),
      text: 'The configuration refers to objects that do not exist.',
      ...saying(...lines),
      next: 'Report this as a bug, and attach a support bundle.',
      command: 'skein support-bundle',
    },
  ];
}

function disabled({ cluster }: Configuration, instance: Instance): readonly Found<'feature-disabled'>[] {
  const { name, hypervisor, disk_template } = instance;
  const features = [
    ['hypervisor', hypervisor, cluster.enabled_hypervisors, '--enabled-hypervisors'],
    ['disk template', disk_template, cluster.enabled_disk_templates, '--enabled-disk-templates'],
  ] as const;
  return features
    .filter(([, used, enabled]) => !enabled.includes(used))
    .map(([feature, used, enabled, option]) => ({
      id: `feature-disabled/${name}/${used}`,
      kind: 'feature-disabled',
      subject: instanceSubject(instance),
      text: `Instance ${name} uses a ${feature} that is not enabled.`,
      ...saying(`has ${feature} ${used}, which is not enabled`),
      next: 'Enable it.',
      command: `skein cluster modify ${option} ${[...enabled, used].join(',')}`,
    }));
}

function* duplicateMacs({ state }: Configuration): Iterable<Found<'mac-duplicated'>> {
  const owners = new Map<string, string>();
  for (const instance of state.list('instances'))
    for (const [index, { mac }] of instance.nics.entries()) {
      const other = owners.get(mac);
      owners.set(mac, instance.name);
      if (other === undefined) continue;
      yield {
        id: `mac-duplicated/${instance.name}/${index}`,
        kind: 'mac-duplicated',
        subject: instanceSubject(instance),
        text: `Instance ${instance.name} has a MAC address that is used twice.`,
        ...saying(`has the same MAC address ${mac} as instance ${other}`),
        next: 'Give the NIC a new address, and restart the instance.',
        command: `skein instance modify --net ${index}:modify,mac=generate ${instance.name}`,
      };
    }
}

export const entry = defineProblems({
  kinds: {
    'configuration-broken': {
      meaning: 'A node, instance or disk refers to an object that does not exist, or a disk has no instance.',
      remedy: 'Report it as a bug.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
    'feature-disabled': {
      meaning: "An instance's hypervisor or disk template is not enabled.",
      remedy: 'Enable it with `skein cluster modify`.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEUNSUITABLENODE',
    },
    'mac-duplicated': {
      meaning: 'Two NICs have the same MAC address.',
      remedy: 'Give one of them a new address.',
      severity: 'critical',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
  },
  find: ofConfiguration((facts) => [
    ...broken(facts),
    ...facts.state.list('instances').flatMap((instance) => disabled(facts, instance)),
    ...duplicateMacs(facts),
  ]),
});
