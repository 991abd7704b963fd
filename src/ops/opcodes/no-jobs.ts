/** Opcodes of Ganeti's that make no job here. */

const read = (how: string): string => `reads wait in no queue; use ${how}`;

/** By name: why not, and what does the same. */
export const no_jobs: ReadonlyMap<string, string> = new Map([
  ['OP_QUERY', read('/2/query/RESOURCE, or a list command')],
  ['OP_QUERY_FIELDS', read('/2/query/RESOURCE/fields, or a list-fields command')],
  ['OP_CLUSTER_QUERY', read('/2/info, or gnt-cluster info')],
  ['OP_CLUSTER_CONFIG_QUERY', read('/2/info, or gnt-cluster info')],
  ['OP_OS_DIAGNOSE', read('/2/os, or gnt-os diagnose')],
  ['OP_EXT_STORAGE_DIAGNOSE', 'there is no disk template ext yet, and so no provider'],
  ['OP_CLUSTER_POST_INIT', 'the host that founds a cluster runs the hooks of cluster-init by itself'],
  ['OP_TEST_DUMMY', 'it belongs to the unit tests of Ganeti; use OP_TEST_DELAY or OP_TEST_JQUEUE'],
]);
