/** Random choices of nodes, placements and instances that several operations of the walk share. */
import { isReplicated } from '../../../src/config/disk-templates.ts';
import type { Instance } from '../model.ts';
import type { Walk } from '../walk.ts';

export const isLocal = (template: string): boolean => template === 'file' || template === 'plain';

export function otherNode({ dice, site }: Walk, ...taken: readonly string[]): string {
  return dice.pick(site.nodes.filter((node) => !taken.includes(node)));
}

export function placement(walk: Walk): Readonly<Record<string, string>> {
  const disk_template = walk.dice.pick(walk.site.templates);
  const pnode = walk.dice.pick(walk.site.nodes);
  return { disk_template, pnode, ...(isReplicated(disk_template) && { snode: otherNode(walk, pnode) }) };
}

export function instanceWith(
  walk: Walk,
  fits: (template: string) => boolean,
  among: readonly Instance[] = walk.model.instances,
): Instance {
  return walk.dice.pick(among.filter((instance) => fits(walk.row(instance).disk_template)));
}
