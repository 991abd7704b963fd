/** The beginning and the end of a transfer between sites. */

export const transfer_commands = {};
