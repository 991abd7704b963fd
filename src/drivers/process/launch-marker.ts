/**
 * The first line of each shell script that runs on the way to a guest. The keeper regards a process as
 * started once its command line no longer contains it, and only then checks its privileges. Keepers of every
 * version look for this text.
 */
export const launch_marker = '# skein-launch\n';
