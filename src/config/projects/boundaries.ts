/**
 * Checks after every command that projects stay isolated from each other, regardless of who made the change.
 * Only what the change introduces is checked. An instance that already has something that its project may no
 * longer use can thus still be modified, failed over and removed.
 */

import { because } from '../../errors/error-info.ts';
import { ownGroups } from '../firewall/nic-filter.ts';
import { os_iso_params } from '../instances/os-parameters.ts';
import type { Instance, Nic, Project } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { changed, type Transition } from './changes.ts';
import { checkJoining, checkNewPeers } from './group-trust.ts';
import { needAllowedNode, needProject, needUsable } from './lookup.ts';

export function checkBoundaries(change: Transition): void {
  const { after } = change;
  for (const table of ['instances', 'images', 'security_groups'] as const)
    for (const [was, is] of changed(change, table))
      if (is?.project !== undefined && is.project !== was?.project) needProject(after, is.project);
  if (after.count('projects') === 0) return;
  for (const [was, is] of changed(change, 'cluster'))
    if (was?.require_authentication && !is?.require_authentication)
      refuse('in-use', 'authentication must stay required while a project exists');
  for (const [was, is] of changed(change, 'instances'))
    if (is !== undefined) checkInstance(after, was?.project === is.project ? was : undefined, is);
  for (const [was, is] of changed(change, 'security_groups'))
    if (is !== undefined) checkNewPeers(after, was, is);
  // A network may only have shared security groups. Otherwise the project that owns the group would control
  // the traffic of every guest in that network.
  for (const [, network] of changed(change, 'networks'))
    for (const name of network?.firewall ?? [])
      needUsable('security group', after.get('security_groups', name), undefined);
}

/**
 * Checks that a changed instance only uses what its project may use.
 * @param was The instance before the change, or undefined if it is new in its project.
 */
function checkInstance(draft: Draft, was: Instance | undefined, instance: Instance): void {
  const project = draft.get('projects', instance.project ?? '');
  if (was === undefined) {
    const replicas = instance.disks.flatMap((uuid) => draft.get('disks', uuid)?.mirror?.nodes ?? []);
    for (const node of [instance.owner.node, ...replicas])
      needAllowedNode(draft, instance.project, draft.node(node));
  }
  for (const param of os_iso_params) {
    const iso = instance.osparams[param];
    if (iso && iso !== was?.osparams[param])
      needUsable('image', draft.get('images', String(iso)), instance.project);
  }
  for (const [index, nic] of instance.nics.entries()) {
    const former = was?.nics.find(({ uuid }) => uuid === nic.uuid);
    if (project !== undefined)
      checkNic(draft, project, `NIC ${index} of instance ${instance.name}`, former, nic);
    const had = former === undefined ? [] : ownGroups(former);
    for (const group of ownGroups(nic))
      if (!had.includes(group)) checkJoining(draft, group, instance.project);
  }
}

function checkNic(draft: Draft, project: Project, subject: string, was: Nic | undefined, nic: Nic): void {
  if (nic.network !== was?.network && !project.networks.includes(nic.network ?? '')) {
    const allowed = project.networks.map((uuid) => draft.network(uuid).name).join(', ');
    refuse(
      'denied',
      `${subject} must be in a network of project ${project.name}, which has ${allowed || 'none'}`,
      because('project-refuses'),
    );
  }
  const decides = ({ nicparams }: Nic): boolean => 'source_check' in nicparams;
  if (!decides(nic) && (was === undefined || decides(was)))
    refuse(
      'denied',
      `${subject} needs a source check, because it is in project ${project.name}`,
      because('project-refuses'),
    );
}

/**
 * Turns on the source check, which lets a NIC send only from its own addresses, in the NIC's own parameters,
 * unless the NIC already sets it. A change of the network's default then cannot remove the check.
 */
export function withSourceCheck<T extends Pick<Nic, 'nicparams'>>(nic: T): T {
  return { ...nic, nicparams: { source_check: true, ...nic.nicparams } };
}
