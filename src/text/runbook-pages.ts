/** The runbooks of the manual, and the kinds of trouble that each one covers. */

export interface Signs {
  /** The heading of the page. */
  readonly title: string;
  /**
   * Codes of API errors, opcodes that have failed, and the kinds of problems of releases up to 0.3.0. Later
   * releases send the runbook with the problem.
   */
  readonly kinds: readonly string[];
}

/**
 * The keys are the names of the pages in docs/runbooks. Errors with a machine-readable reason name their
 * runbooks in src/errors instead.
 */
export const runbooks = {
  'quorum-lost': { title: 'Quorum is lost', kinds: ['quorum-lost', 'no-quorum'] },
  'copied-host': { title: 'A host was copied, or has new hardware', kinds: ['node-copied'] },
  'change-address': { title: 'Change addresses or names', kinds: [] },
  'kept-replica': { title: 'Recover from a kept replica', kinds: ['former-disks-kept'] },
  'replace-host': { title: 'Replace a host', kinds: [] },
  'share-hangs': { title: 'The share hangs', kinds: [] },
  'ceph-hangs': { title: 'Ceph hangs', kinds: [] },
  'disk-full': {
    title: 'A disk is full',
    kinds: ['directory-nearly-full', 'pool-nearly-full', 'instance-disk-full'],
  },
  'outdated-replica': { title: 'A replica is outdated or missing', kinds: ['replica-outdated'] },
  'mirror-out-of-sync': {
    title: 'A mirror is out of sync',
    kinds: ['replica-out-of-sync', 'replicas-differ'],
  },
  'host-died': {
    title: 'A host died',
    kinds: ['node-lost', 'node-fenced', 'node-unreachable', 'failover-held'],
  },
  'guest-does-not-start': {
    title: 'A guest does not start',
    kinds: ['instance-down', 'OP_INSTANCE_STARTUP', 'OP_INSTANCE_REBOOT'],
  },
  'agent-fails': { title: 'An agent keeps failing', kinds: ['service-failing'] },
  'site-lost': { title: 'A site is lost', kinds: ['site-unreachable', 'site-diverged'] },
} as const satisfies Readonly<Record<string, Signs>>;

export type Runbook = keyof typeof runbooks;
