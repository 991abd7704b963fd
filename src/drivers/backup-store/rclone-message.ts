/** Shortens what rclone prints to the message that says why it failed. */

import { outputTail } from '../process/run-command.ts';

/** rclone's last message, on one line and without its time. */
export const rcloneSaid = (stderr: string): string =>
  outputTail(stderr.split(/^\d{4}\/\d\d\/\d\d [\d:]{8} /m).at(-1) ?? '', 3).replace(/\s+/g, ' ');
