/** The size of the reserve that space-reserve.ts keeps. It needs no storage helper, so clients use it too. */

import { bytes_per_mib } from '../../text/quantities.ts';

const max_reserve_bytes = 2_048 * bytes_per_mib;

/** Returns the space that must stay free: 2 GiB, or a tenth of the file system if that is less. */
export const reserveOf = (total_bytes: number): number => Math.min(max_reserve_bytes, total_bytes / 10);
