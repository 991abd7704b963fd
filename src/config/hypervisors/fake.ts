/** The hypervisor `fake`, which only records which instances would be running. */
import { migration_mode, user_shutdown } from './common-parameters.ts';
import { parameter, text } from './parameter.ts';
import type { HypervisorTraits } from './traits.ts';

export const fake: HypervisorTraits = {
  help: 'Runs no guests; for tests and for trying out a cluster',
  params: {
    migration_mode,
    // Ganeti has no default for this parameter. It is declared here because every migration reads it.
    migration_caps: parameter('host', text, null, 'Migration capabilities, as for kvm; for tests'),
    user_shutdown,
  },
  features: ['migration', 'disk-migration', 'capture', 'exclusive', 'auto-balloon', 'passthrough'],
  conflicts: () => [],
  toGaneti: ({ user_shutdown: _, ...params }) => params,
};
