/**
 * How the objects and jobs of a burn-in (a test of all hosts with temporary guests) are recognized. Each run
 * has a random UUID. Its guests store that UUID, and its other objects are named after it. This file imports
 * nothing, because the CLI loads it too.
 */

export const run_pattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const prefix = 'burnin-';

/** The name of the run's image, of its private network and of its backup target. */
export const burninName = (run: string): string => `${prefix}${run}`;

/** The reverse of {@link burninName}. It returns null for any other name. */
export function runOfName(name: string): string | null {
  const run = name.slice(prefix.length);
  return name.startsWith(prefix) && run_pattern.test(run) ? run : null;
}

/** Each job of a run has this source in its reason trail, with the run's UUID as the text. */
export const burnin_source = 'skein:burnin';

/**
 * The job that supervises a run logs this line to tell the command `skein cluster burnin` that it may begin
 * to create guests.
 */
export const burnin_ready = 'the cluster is ready for the burn-in';

/** The tag of each node that has passed a burn-in. `skein cluster readiness` looks for it. */
export const burnin_passed_tag = 'skein:burnin-passed';
