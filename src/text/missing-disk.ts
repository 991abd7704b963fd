/** Returns what to do about a disk whose volume does not exist. A restore needs the volume too. */
export const missingDiskRemedy = (instance: string): string =>
  `mount its storage; if the data is lost, re-create the disk empty with "skein instance recreate-disks ${instance}", and then restore a backup`;
