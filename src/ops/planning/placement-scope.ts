/**
 * Limits a placement request to the instances of the node groups that it names. Each group is evaluated
 * separately, and only three things cross its border: a mirrored disk with a replica in each group, a move,
 * and the placement rules that keep instances with a label (a kind of tag) together or apart. If any of these
 * may apply, the whole cluster is considered.
 */
import type { StateView } from '../../config/api.ts';
import { type Kept, keep } from '../../config/memoize.ts';
import type { Node } from '../../config/model.ts';
import type { PlacementAsk } from '../../placement/placement-ask.ts';
import { hasLabel } from '../../placement/rules/rule-tags.ts';
import type { Choice } from '../placement-types.ts';

/** Returns the UUIDs of the nodes whose instances matter, or undefined if all do. */
export type ScopeOf = (ask: PlacementAsk, choices: readonly Choice[]) => ReadonlySet<string> | undefined;

interface Ties {
  /** Some instance of the node has a label. */
  readonly labelled: boolean;
  /** The UUIDs of the nodes that have a replica of one of this node's mirrored disks. */
  readonly partners: ReadonlySet<string>;
}

/** Reads a node's instances and disks only when they have changed. */
export function createScope(state: StateView): ScopeOf {
  const known = new WeakMap<Node, Kept<Ties>>();
  function tiesOf(node: Node): Ties {
    const owned = state.find('instances', `owner ${node.uuid}`);
    const copies = state.find('disks', `copy ${node.uuid}`);
    const ties = keep(known.get(node), [owned, copies], () => ({
      labelled: owned.some(hasLabel),
      partners: new Set(copies.flatMap(({ mirror }) => mirror?.nodes ?? [])),
    }));
    known.set(node, ties);
    return ties.value;
  }

  return (ask, choices) => {
    const groups = namedGroups(state, ask);
    const nodes = state.list('nodes').filter(({ group }) => groups.includes(group));
    if (nodes.length === 0 || nodes.length === state.count('nodes')) return undefined;
    const inside = new Set(nodes.map(({ uuid }) => uuid));
    const is_tied =
      (ask.type !== 'relocate' && hasLabel(ask.instance)) ||
      choices.some((choice) => reachesOut(state, choice, inside)) ||
      nodes.map(tiesOf).some(({ labelled, partners }) => labelled || !partners.isSubsetOf(inside));
    return is_tied ? undefined : inside;
  };
}

/** Returns the UUIDs of the groups that a request names. The list is empty if any group is allowed. */
function namedGroups(state: StateView, ask: PlacementAsk): readonly string[] {
  if (ask.type === 'allocate') return ask.group === null ? [] : [ask.group];
  const nodes =
    ask.type === 'relocate'
      ? [ownerOf(state, ask.instance), ask.to]
      : [ownerOf(state, ask.instance.uuid), ask.node, ask.second];
  return nodes.flatMap((uuid) => state.get('nodes', uuid ?? '')?.group ?? []);
}

function reachesOut(state: StateView, choice: Choice, inside: ReadonlySet<string>): boolean {
  switch (choice.kind) {
    case 'new':
      if (inside.has(choice.node) !== inside.has(choice.second ?? choice.node)) return true;
      return inside.has(choice.node) && hasLabel(choice.instance);
    case 'move':
      return inside.has(choice.node) !== inside.has(ownerOf(state, choice.instance) ?? choice.node);
    case 'grow':
      return hasLabel(choice.instance);
    case 'making':
    case 'space':
      return false;
  }
}

function ownerOf(state: StateView, instance_uuid: string): string | undefined {
  return state.get('instances', instance_uuid)?.owner.node;
}
