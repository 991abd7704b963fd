/**
 * Short names in submitted opcodes: `web1` for `web1.example.org` where that is the only one, as Ganeti takes
 * them. They are replaced once, when a job is taken in: later the same word might mean another instance.
 */

import type { StateView } from '../../config/api.ts';
import type { Instance, OpInput } from '../../config/model.ts';
import { normalizeName } from '../../config/validate.ts';
import { findInstance } from '../opcodes/common/lookup.ts';

const node_params = ['node_name', 'target_node', 'remote_node', 'src_node', 'pnode', 'snode'];
const node_lists = ['node_names', 'nodes', 'on_nodes'];
/** Opcodes whose `instances` are names. */
const instance_lists = ['OP_INSTANCE_QUERY_DATA', 'OP_CLUSTER_REPAIR_DISK_SIZES'];

interface Named {
  readonly name: string;
  readonly uuid: string;
}

/** What a word means: a name in any letter case, a UUID, or the first parts of one name alone. */
export function findNamed<T extends Named>(all: readonly T[], typed: string): T | undefined {
  const word = normalizeName(typed);
  const exact =
    all.find(({ name, uuid }) => name === typed || uuid === typed) ?? all.find(({ name }) => name === word);
  if (exact || word === '') return exact;
  const [found, ...others] = all.filter(({ name }) => name.startsWith(`${word}.`));
  return others.length > 0 ? undefined : found;
}

/** {@link findNamed} among the instances, without going through them. */
export function findNamedInstance(state: StateView, typed: string): Instance | undefined {
  const word = normalizeName(typed);
  return (
    findInstance(state, typed) ??
    findInstance(state, word) ??
    findNamed(state.find('instances', `short ${word}`), word)
  );
}

/** The word itself where it is a UUID, or means none or several. */
function fullName(word: unknown, find: (word: string) => Named | undefined): unknown {
  if (typeof word !== 'string') return word;
  const found = find(word);
  return found === undefined || found.uuid === word ? word : found.name;
}

/** Names that instances are about to get: until then nobody else is meant by them. */
function comingNames(ops: readonly OpInput[]): ReadonlySet<unknown> {
  return new Set(
    ops.flatMap(({ OP_ID, instance_name, new_name }) => {
      if (OP_ID === 'OP_INSTANCE_CREATE') return [instance_name];
      return OP_ID === 'OP_INSTANCE_RENAME' || OP_ID === 'OP_INSTANCE_CLONE' ? [new_name] : [];
    }),
  );
}

/** @param ops of everything that is submitted together */
export function fullNames(state: StateView, ops: readonly OpInput[]): (op: OpInput) => OpInput {
  let coming: ReadonlySet<unknown> | null = null;
  const nodeOf = (word: unknown) => fullName(word, (text) => findNamed(state.list('nodes'), text));
  function instanceOf(word: unknown, new_name?: unknown): unknown {
    const full = fullName(word, (text) => findNamedInstance(state, text));
    if (full === word) return word;
    coming ??= comingNames([
      ...ops,
      ...state.find('jobs', 'open').flatMap((job) => job.ops.map(({ input }) => input)),
    ]);
    // Its own short name is a good one to rename an instance to.
    return coming.has(normalizeName(String(word))) && word !== new_name ? normalizeName(String(word)) : full;
  }
  return (op) => {
    const { OP_ID, kind, name, instance_name } = op;
    const full: Record<string, unknown> = {};
    for (const key of node_params) if (key in op && OP_ID !== 'OP_NODE_ADD') full[key] = nodeOf(op[key]);
    for (const key of node_lists) {
      const list = op[key];
      if (Array.isArray(list)) full[key] = list.map(nodeOf);
    }
    if ('instance_name' in op && OP_ID !== 'OP_INSTANCE_CREATE')
      full.instance_name = instanceOf(instance_name, op.new_name);
    if (instance_lists.includes(OP_ID) && Array.isArray(op['instances']))
      full.instances = op['instances'].map((word) => instanceOf(word));
    if (OP_ID.startsWith('OP_TAGS_') && kind === 'instance') full.name = instanceOf(name);
    if (OP_ID.startsWith('OP_TAGS_') && kind === 'node') full.name = nodeOf(name);
    return { ...op, ...full };
  };
}
