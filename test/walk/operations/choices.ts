/** Random choices of nodes, placements and instances that several operations of the walk share. */

import { isReplicated, templateOf } from '../../../src/config/disk-templates.ts';
import { pool_kinds } from '../../../src/config/storage/pool-kinds.ts';
import type { Instance } from '../model.ts';
import type { Site } from '../site.ts';
import type { Walk } from '../walk.ts';

export const most_nics = 3;

/** A NIC without a network, which an instance of a project cannot have. */
export const nic_request = { mode: 'bridged', link: 'br0' };

export const isLocal = (template: string): boolean => template === 'file' || template === 'plain';

export function otherNode({ dice, site }: Walk, ...taken: readonly string[]): string {
  return dice.pick(site.nodes.filter((node) => !taken.includes(node)));
}

export function placement(walk: Walk): Readonly<Record<string, string>> {
  const disk_template = walk.dice.pick(walk.site.templates);
  const pnode = walk.dice.pick(walk.site.nodes);
  return { disk_template, pnode, ...(isReplicated(disk_template) && { snode: otherNode(walk, pnode) }) };
}

/** Returns the site's named pool for the template, and the default pool of the same kind. */
export function poolsFor({ pools = [] }: Site, template: string): readonly string[] {
  return pools
    .filter(({ kind }) => pool_kinds[kind].serves === templateOf(template).pool)
    .flatMap(({ name, kind }) => [name, `default-${kind}`]);
}

/** Returns the request for a new disk, which often names a pool. */
export function diskRequest({ dice, site }: Walk, template: string, size: number): object {
  const names = poolsFor(site, template);
  return { size, ...(names.length > 0 && dice.chance(0.7) && { pool: dice.pick(names) }) };
}

export function instanceWith(
  walk: Walk,
  fits: (template: string) => boolean,
  among: readonly Instance[] = walk.model.instances,
): Instance {
  return walk.dice.pick(among.filter((instance) => fits(walk.row(instance).disk_template)));
}
