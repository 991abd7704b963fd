/** Names a file system in a way that processes on different machines can compare. */

import { readFileSync } from 'node:fs';

/** @param space_id From `realPlace`. It is a device number, which only this kernel's boot makes unique. */
export const fileSystemId = (space_id: string): string =>
  `${readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()} ${space_id}`;
