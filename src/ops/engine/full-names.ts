/**
 * Expands short names in submitted opcodes as Ganeti does: `web1` becomes `web1.example.org` if that is the
 * only match. Names are expanded once, at submission, because the same short name might later match another
 * instance.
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

/**
 * Finds the object that the user means by `typed`: a name in any letter case, a UUID, or the leading
 * dot-separated labels of exactly one name.
 */
export function findNamed<T extends Named>(all: readonly T[], typed: string): T | undefined {
  const word = normalizeName(typed);
  const exact =
    all.find(({ name, uuid }) => name === typed || uuid === typed) ?? all.find(({ name }) => name === word);
  if (exact || word === '') return exact;
  const [found, ...others] = all.filter(({ name }) => name.startsWith(`${word}.`));
  return others.length > 0 ? undefined : found;
}

/** Like {@link findNamed} for instances, but uses an index instead of scanning them all. */
export function findNamedInstance(state: StateView, typed: string): Instance | undefined {
  const word = normalizeName(typed);
  return (
    findInstance(state, typed) ??
    findInstance(state, word) ??
    findNamed(state.find('instances', `short ${word}`), word)
  );
}

/**
 * Returns the full name for `word`. Returns `word` unchanged if it is a UUID, matches nothing, or is
 * ambiguous.
 */
function fullName(word: unknown, find: (word: string) => Named | undefined): unknown {
  if (typeof word !== 'string') return word;
  const found = find(word);
  return found === undefined || found.uuid === word ? word : found.name;
}

/**
 * Returns the names that these ops will give to new or renamed instances. Such a name must not be expanded to
 * the name of an existing instance.
 */
function comingNames(ops: readonly OpInput[]): ReadonlySet<unknown> {
  return new Set(
    ops.flatMap(({ OP_ID, instance_name, new_name }) => {
      if (OP_ID === 'OP_INSTANCE_CREATE') return [instance_name];
      return OP_ID === 'OP_INSTANCE_RENAME' || OP_ID === 'OP_INSTANCE_CLONE' ? [new_name] : [];
    }),
  );
}

/**
 * Returns a function that expands the short names in an opcode.
 * @param ops The opcodes of all jobs that are submitted together.
 */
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
    // An instance may be renamed to its own short name, so the name is still expanded if it equals the op's
    // `new_name`.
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
