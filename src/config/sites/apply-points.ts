/** The recovery points of a standby instance, and which of them its disks have. */

export const point_commands = {};
