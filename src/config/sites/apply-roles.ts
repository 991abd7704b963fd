/** Which instances are replicated, and which site is their primary. */

export const role_commands = {};
