/** Adding, pairing, changing and removing sites. */

export const site_commands = {};
