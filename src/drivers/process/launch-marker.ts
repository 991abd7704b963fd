/**
 * The first line of each shell script that launches a guest's process. The keeper, the supervisor that starts
 * guests, regards a process as started once its command line no longer contains this text, and only then
 * checks its privileges. Keepers of every version look for this exact text.
 */
export const launch_marker = '# skein-launch\n';
