/** Opcodes of Ganeti's that make no job here. */

/** By name: why not. */
export const no_jobs: ReadonlyMap<string, string> = new Map([
  ['OP_EXT_STORAGE_DIAGNOSE', 'the disk template ext is not supported, so there are no providers'],
]);
