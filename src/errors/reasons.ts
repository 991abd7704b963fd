/**
 * The table of reasons, which are the stable, machine-readable codes of errors. Each reason has typed fields,
 * and may have a hint, a troubleshooting guide (runbook) and a replacement text for the members of a project
 * (the users of a tenant). Programs decide by the reason, so messages can be reworded.
 *
 * Reasons and their fields are part of the API and are stored in jobs. Never rename or remove one. A field
 * may only repeat what the message says, because whoever may read the message gets the fields too.
 */
import type { Runbook } from '../text/runbook-pages.ts';

interface FieldTypes {
  string: string;
  number: number;
  strings: readonly string[];
}
export type FieldType = keyof FieldTypes;

/**
 * Any field can be missing: a node with an earlier release sends none, and some are hidden from the members
 * of a project.
 */
type FieldsOf<Types extends Record<string, FieldType>> = {
  readonly [K in keyof Types]?: FieldTypes[Types[K]];
};

export interface ReasonRow<Types extends Record<string, FieldType> = Record<string, FieldType>> {
  /** One or two sentences for the reference and the OpenAPI description. */
  readonly meaning: string;
  readonly fields?: Types;
  readonly runbook?: Runbook;
  /** Returns what to try next, or '' if the message says everything. Undefined leaves that to the caller. */
  hint?(fields: FieldsOf<Types>): string | undefined;
  /** Returns the text that replaces the message in the job of a project's member. */
  forMembers?(fields: FieldsOf<Types>): string;
}

const row = <const Types extends Record<string, FieldType> = Record<never, never>>(
  given: ReasonRow<Types>,
): ReasonRow<Types> => given;

const policy_hint = 'skein group info to see the instance policy, or --ignore-ipolicy';
const listed_kinds: readonly string[] = ['instance', 'group', 'node', 'network', 'OS'];

export const reasons = {
  other: row({ meaning: 'The error has no specific reason. Use its code or its class.' }),

  // Requests
  'invalid-parameter': row({
    meaning:
      'A parameter is unknown, is missing or has an invalid value. The parameter can be a path with dots, and `value` is the beginning of its value.',
    fields: { opcode: 'string', parameter: 'string', value: 'string', expected: 'string', problem: 'string' },
  }),
  'already-exists': row({ meaning: 'An object with this name or identity exists.' }),
  'address-unavailable': row({
    meaning: 'A NIC cannot have an IP address, because it is taken, is reserved or is not in its network.',
    fields: { address: 'string' },
  }),
  'right-missing': row({
    meaning: 'The user or the token lacks a right, such as `network:use`.',
    fields: { right: 'string' },
  }),
  'credentials-refused': row({
    meaning: 'An S3 server refused the keys, with the code `InvalidAccessKeyId` or `SignatureDoesNotMatch`.',
    fields: { code: 'string' },
  }),
  'not-found': row({
    meaning: 'An object does not exist, or the caller may not see it.',
    fields: { kind: 'string', name: 'string' },
    hint: ({ kind = '' }) => (listed_kinds.includes(kind) ? `skein ${kind.toLowerCase()} list` : undefined),
  }),
  'unknown-method': row({ meaning: 'The node or the other site runs a release that lacks this call.' }),
  'no-quorum': row({ meaning: 'The cluster has no leader.', runbook: 'quorum-lost' }),

  // Placement and limits
  'no-capacity': row({
    meaning:
      'No node has the resources, or the cluster would lose its redundancy. The shortages are `memory`, `disk`, `CPU`, `policy` and `network`.',
    fields: { shortages: 'strings' },
    hint({ shortages = [] }) {
      if (shortages.includes('policy')) return policy_hint;
      return shortages.includes('network')
        ? 'skein network list to see where each network is connected'
        : undefined;
    },
    forMembers: ({ shortages = [] }) =>
      `no node can take this request${shortages.length > 0 ? ` (${shortages.join(', ')})` : ''}; ask for less, or ask a cluster administrator`,
  }),
  'policy-violated': row({
    meaning: 'The instance would violate its instance policy. The limits have names such as `memory-size`.',
    fields: { limits: 'strings' },
    hint: () => policy_hint,
  }),
  'quota-exceeded': row({
    meaning:
      'The project would exceed a quota. The resources are `instances`, `vCPUs`, `memory`, `disk space` and `addresses`.',
    fields: { project: 'string', resources: 'strings' },
    hint: ({ project }) => project && `skein project info ${project}`,
  }),
  'project-refuses': row({ meaning: 'A project does not exist, or its settings do not allow the request.' }),
  'node-unsuitable': row({
    meaning:
      'A node failed the checks for an instance, whose guest was not touched. Another node may pass them. The causes are the reasons of the failed checks.',
    fields: { node: 'string', instance: 'string', causes: 'strings' },
  }),

  // Nodes
  'node-down': row({
    meaning: 'The job needs a node that was already down.',
    fields: { node: 'string' },
    runbook: 'host-died',
  }),
  'node-lost': row({
    meaning: 'A node that the job needed has failed. The same job may succeed after the failover.',
    runbook: 'host-died',
  }),
  'node-not-fenced': row({
    meaning: 'The instance may still be running on its unreachable node.',
    fields: { instance: 'string' },
    hint: () => 'wait for the node, or have an administrator run skein node confirm-off',
  }),
  'node-not-replaceable': row({
    meaning: 'A host cannot take the place of a node until that node is confirmed to be powered off.',
    fields: { node: 'string' },
    runbook: 'replace-host',
  }),
  'node-has-only-copies': row({
    meaning:
      'A node cannot be removed, because it has the only copy of some data. The kinds can be given up.',
    fields: { kinds: 'strings' },
  }),
  'node-copied': row({
    meaning: 'A host has the data directory of a node that is, or was, on another machine.',
    runbook: 'copied-host',
  }),
  'address-missing': row({ meaning: 'A host lacks an IP address of its node.', runbook: 'change-address' }),
  'agent-socket-denied': row({ meaning: "The user may not open the agent's socket." }),
  'catching-up': row({ meaning: 'The node is waiting for its lease or the latest changes. Try again.' }),
  'missing-program': row({ meaning: 'A program is not installed on the node.' }),
  'state-damaged': row({ meaning: "The node's stored copy of the cluster state is damaged." }),

  // Guests
  'instance-running': row({
    meaning: 'The instance must be stopped first.',
    fields: { instance: 'string' },
    hint: ({ instance }) => instance && `skein instance stop ${instance}`,
  }),
  'instance-down': row({
    meaning: 'An instance should be running, but is not.',
    runbook: 'guest-does-not-start',
  }),
  'killed-but-blocked': row({
    meaning:
      'A process was killed and runs no more code, but it still exists, usually because its I/O hangs.',
  }),

  // Storage
  'no-space': row({ meaning: 'A file system or a storage pool is full.', runbook: 'disk-full' }),
  'pool-nearly-full': row({
    meaning: 'A thin pool is at least this many percent full.',
    fields: { percent: 'number' },
    runbook: 'disk-full',
  }),
  'share-hangs': row({ meaning: 'The shared storage directory does not answer.', runbook: 'share-hangs' }),
  'ceph-fails': row({ meaning: 'Ceph does not answer, or an OSD is down.', runbook: 'ceph-hangs' }),
  'storage-unavailable': row({ meaning: 'A node cannot use the storage of a disk template.' }),
  'replica-out-of-sync': row({
    meaning: 'The replicas of a disk are out of sync, or one of them has failed.',
    runbook: 'mirror-out-of-sync',
  }),
  'replica-outdated': row({ meaning: 'A replica is outdated or missing.', runbook: 'outdated-replica' }),
  'replica-kept': row({
    meaning: 'A replica that lacks the latest writes could replace a primary replica that is lost.',
    runbook: 'kept-replica',
  }),
  'read-error': row({ meaning: 'A disk returned an I/O error for a read.' }),
  'replica-unwritable': row({
    meaning:
      'A replica cannot be written. The problem is `no-space`, `read-only` or `io-error`, if it is known.',
    fields: { problem: 'string' },
  }),
  'replicas-not-removed': row({
    meaning: 'The guest was stopped, but a node that has one of its replicas is unreachable.',
    fields: { instance: 'string' },
  }),
  'bad-checksums': row({ meaning: 'The checksum file of a recovery point is missing, damaged or outdated.' }),

  // Verification
  'problems-found': row({
    meaning:
      'A verification has run to its end, and has found problems. The causes are the reasons that they have.',
    fields: { causes: 'strings' },
  }),

  // Access
  'wrong-password': row({ meaning: 'The user name or the password is wrong.' }),

  // Sites
  'key-refused': row({ meaning: 'The other site does not accept the key or the token of the link.' }),
};

export type Reason = keyof typeof reasons;
export type ReasonFields<R extends Reason> =
  (typeof reasons)[R] extends ReasonRow<infer T> ? FieldsOf<T> : never;
