/**
 * Warnings about sites (paired clusters for disaster recovery) that a job, the CLI and the web interface give
 * in the same words.
 */

export const uncomparedWarning = (site: string, instances: string): string =>
  `Site ${site} has promoted ${instances} without comparing the disks with their checksums, so any damage there will replace the data here. Check the guests there, or back up these disks first.`;
