/** Defines when an entry of the Raft log counts as large. */

/** Every node applies an entry in one turn of its event loop, which is long above this size. */
export const large_entry_bytes = 128 * 1024;

/** The diagnostics channel that announces such an entry, so that the garbage collector can be adapted. */
export const large_entries_channel = 'skein:large-entries';
