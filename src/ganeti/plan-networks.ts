/**
 * Plans the import of networks and node groups. One opcode adds both, because groups refer to the networks
 * that they are connected to.
 */

import type { NodeGroup } from '../config/model.ts';
import { counted } from '../text/quantities.ts';
import { policyParts } from './cluster-parameters.ts';
import { DocumentError, type GanetiGroup } from './document.ts';
import { inPlaceDiskParams } from './in-place-cluster.ts';
import { takeNetwork } from './networks.ts';
import type { Notes } from './notes.ts';
import { takeNdParams, takeNicParams } from './parameters.ts';
import { type Fate, former_suffix, type Planning } from './planning.ts';
import { takeState } from './static-state.ts';
import { kept } from './take-instance.ts';
import type { Addition, Trial } from './trial.ts';

export function planNetworksAndGroups({ document, present, in_place, trial, notes, step }: Planning): {
  readonly networks: Fate;
  readonly groups: Fate;
} {
  const objects: Addition[] = [];
  const networks = { taken: 0, there: 0, left_out: 0 };
  for (const given of Object.values(document.networks)) {
    if (present.networks.some(({ uuid }) => uuid === given.uuid)) {
      networks.there += 1;
      continue;
    }
    const network = takeNetwork(given);
    const add = { type: 'network-add', network, kept: kept(given) } as const;
    const wrong = typeof network === 'string' ? network : trial.add({ ...add, network });
    if (typeof network === 'string' || wrong !== null) {
      notes.add(`network ${given.name}`, `not imported: ${wrong}`);
      networks.left_out += 1;
      continue;
    }
    if (network.name !== given.name)
      notes.add(
        `network ${given.name}`,
        `it is renamed to ${network.name}: network names may only contain A-Z, a-z, 0-9 and ._-`,
      );
    objects.push({ ...add, network });
    networks.taken += 1;
  }

  const groups = { taken: 0, there: 0, left_out: 0 };
  for (const given of Object.values(document.nodegroups)) {
    if (present.groups.some(({ uuid }) => uuid === given.uuid)) {
      groups.there += 1;
      continue;
    }
    const former = present.groups.find(({ name }) => name === given.name);
    if (former !== undefined) {
      const new_name = `${given.name}${former_suffix}`;
      trial.set({ type: 'group-set', time: 0, uuid: former.uuid, changes: { name: new_name } });
      step(`rename the existing node group ${given.name}`, [
        { OP_ID: 'OP_GROUP_RENAME', group_name: former.uuid, new_name },
      ]);
    }
    const group = takeGroup(given, trial, notes, in_place !== undefined);
    const add = { type: 'group-add', group, kept: kept(given) } as const;
    const wrong = trial.add(add);
    if (wrong === null) objects.push(add);
    else {
      // The group was refused, perhaps because of its instance policy. Retry without the policy, and give up
      // if that fails too.
      const { ipolicy: _, ...plain } = group;
      const still = trial.add({ ...add, group: plain });
      if (still !== null) throw new DocumentError([`node group ${given.name} cannot be imported: ${still}`]);
      notes.add(`node group ${given.name}`, `its instance policy is not imported: ${wrong}`);
      objects.push({ ...add, group: plain });
    }
    groups.taken += 1;
  }
  if (objects.length > 0)
    step(`import ${counted(networks.taken, 'network')} and ${counted(groups.taken, 'node group')}`, [
      { OP_ID: 'OP_CLUSTER_IMPORT', objects },
    ]);
  return { networks, groups };
}

function takeGroup(
  given: GanetiGroup,
  trial: Trial,
  notes: Notes,
  in_place: boolean,
): Omit<NodeGroup, 'serial_no' | 'ctime' | 'mtime'> {
  const about = `node group ${given.name}`;
  if (!in_place && Object.values(given.diskparams).some((set) => Object.keys(set).length > 0))
    notes.add(about, 'its disk parameters are not imported: Skein has different disk templates');
  const here = new Set(trial.present().networks.map(({ uuid }) => uuid));
  const networks = Object.entries(given.networks)
    .filter(([uuid]) => here.has(uuid))
    .map(([uuid, nicparams]) => [
      uuid,
      { mode: 'bridged', link: '', vlan: '', ...takeNicParams(nicparams, about, notes) },
    ]);
  const ipolicy = policyParts(given.ipolicy, trial.present().cluster, about, notes, in_place);
  const { hv_state, disk_state } = takeState(given, about, notes);
  return {
    uuid: given.uuid,
    tags: given.tags,
    name: given.name,
    alloc_policy: given.alloc_policy,
    ndparams: takeNdParams(given.ndparams, about, notes),
    diskparams: in_place ? inPlaceDiskParams(given.diskparams) : {},
    ...(hv_state && { hv_state_static: hv_state }),
    ...(disk_state && { disk_state_static: disk_state }),
    ...(Object.keys(ipolicy).length === 0 ? {} : { ipolicy }),
    ...(networks.length === 0 ? {} : { networks: Object.fromEntries(networks) }),
  };
}
