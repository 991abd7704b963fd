/** The hypervisor parameters that Skein's core reads itself, for every hypervisor. */
import { bool, oneOf, parameter } from './parameter.ts';

export const migration_mode = parameter(
  'host',
  oneOf('live', 'non-live'),
  'live',
  'Whether the guest keeps running while it migrates, or is paused',
);

export const user_shutdown = parameter(
  'guest',
  bool,
  false,
  "Leave the instance stopped if the guest powers itself off; needs the cluster's enabled_user_shutdown",
);

/**
 * The entry of `migration_caps` that lets a guest resume on the destination node before all of its memory has
 * arrived.
 */
export const postcopy_capability = 'postcopy-ram';
