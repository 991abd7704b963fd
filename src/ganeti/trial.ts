/**
 * Tries the changes of an import plan on a copy of the cluster state. If the copy refuses a change, the real
 * cluster would refuse it too, with the same message.
 */
import type { Command } from '../config/commands.ts';
import { cluster_key } from '../config/keys.ts';
import type { Cluster, Disk, Instance, JobFilter, Network, Node, NodeGroup } from '../config/model.ts';
import { createState } from '../config/store/state.ts';
import { DocumentError } from './document.ts';

/** The current configuration of this cluster. */
export interface Present {
  readonly cluster: Cluster;
  readonly groups: readonly NodeGroup[];
  readonly nodes: readonly Node[];
  readonly instances: readonly Instance[];
  readonly disks: readonly Disk[];
  readonly networks: readonly Network[];
  readonly filters: readonly JobFilter[];
}

type Added = Extract<Command, { type: 'network-add' | 'group-add' | 'instance-add' }>;
type Undated<C> = C extends Command ? Omit<C, 'time' | 'boot'> : never;
/**
 * A command that adds a network, a node group or an instance, in the form that OP_CLUSTER_IMPORT takes. The
 * time and the node's boot counter are filled in when the command is submitted.
 */
export type Addition = Undated<Added>;
export type InstanceAddition = Extract<Addition, { type: 'instance-add' }>;
type NewFilter = Undated<Extract<Command, { type: 'filter-set' }>>;

export interface Trial {
  /** Adds the object to the copy. Returns the reason if it is refused, or null on success. */
  add(addition: Addition | NewFilter): string | null;
  /** Like `add`, for many objects in order, but much faster than separate calls. */
  addAll(additions: readonly Addition[]): readonly (string | null)[];
  /**
   * Applies a command on which the rest of the plan depends.
   * @throws DocumentError if the command is refused.
   */
  set(command: Command, problem?: string): void;
  present(): Present;
}

export function createTrial({ cluster, ...tables }: Present): Trial {
  const state = createState();
  let index = 1;
  state.load(index, [
    { table: 'cluster', key: cluster_key, value: cluster },
    ...(['groups', 'nodes', 'instances', 'disks', 'networks', 'filters'] as const).flatMap((table) =>
      tables[table].map((value) => ({ table, key: value.uuid, value })),
    ),
  ]);
  const apply = (command: Command): string | null => {
    index += 1;
    const result = state.apply(index, command);
    return result.ok ? null : result.error.message;
  };
  const dated = (addition: Addition | NewFilter): Command => {
    if (addition.type !== 'instance-add') return { ...addition, time: 0 };
    const boot = state.get('nodes', addition.instance.primary_node)?.boot ?? 0;
    return { ...addition, time: 0, boot };
  };
  const addAll = (additions: readonly Addition[]): readonly (string | null)[] => {
    const refusal = apply({ type: 'batch', time: 0, commands: additions.map(dated) });
    if (refusal === null) return additions.map(() => null);
    if (additions.length === 1) return [refusal];
    const half = Math.ceil(additions.length / 2);
    const first = addAll(additions.slice(0, half));
    return [...first, ...addAll(additions.slice(half))];
  };
  return {
    add: (addition) => apply(dated(addition)),
    addAll,
    set(command, problem = 'it cannot be imported') {
      const refusal = apply(command);
      if (refusal !== null) throw new DocumentError([`${problem}: ${refusal}`]);
    },
    present: () => ({
      cluster: state.get('cluster', cluster_key)!,
      groups: state.list('groups'),
      nodes: state.list('nodes'),
      instances: state.list('instances'),
      disks: state.list('disks'),
      networks: state.list('networks'),
      filters: state.list('filters'),
    }),
  };
}
