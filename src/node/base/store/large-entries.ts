/** Tells the process that it is about to apply a large entry, so that it can adapt its garbage collector. */
import { channel } from 'node:diagnostics_channel';

/** Every node applies an entry in one turn of its event loop, which is long above this size. */
export const large_entry_bytes = 128 * 1024;

export const large_entries = channel('skein:large-entries');
