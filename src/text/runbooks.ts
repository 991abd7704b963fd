/**
 * Chooses the runbook for an alert, a finding or an error. That happens when they are shown, so nothing is
 * stored, and a link always names a page of the release that shows it. Pure.
 */

import { runbookFor } from '../errors/advice.ts';
import type { ErrorInfo } from '../errors/error-info.ts';
import type { Reason } from '../errors/reasons.ts';
import { releasedProblemReason } from '../errors/released-messages.ts';

interface Signs {
  /** The heading of the page. */
  readonly title: string;
  /** Kinds of problems, codes of API errors, and opcodes that have failed. */
  readonly kinds: readonly string[];
}

/** By the name of the page in docs/runbooks. The reasons of errors name their runbooks in src/errors. */
export const runbooks = {
  'quorum-lost': {
    title: 'Quorum is lost',
    kinds: ['quorum-lost', 'no-quorum'],
  },
  'copied-host': {
    title: 'A host was copied, or has new hardware',
    kinds: ['node-copied'],
  },
  'change-address': {
    title: 'Change addresses or names',
    kinds: [],
  },
  'kept-replica': {
    title: 'Recover from a kept replica',
    kinds: [],
  },
  'replace-host': {
    title: 'Replace a host',
    kinds: [],
  },
  'share-hangs': {
    title: 'The share hangs',
    kinds: [],
  },
  'disk-full': {
    title: 'A disk is full',
    kinds: ['directory-nearly-full', 'pool-nearly-full', 'instance-disk-full'],
  },
  'outdated-replica': {
    title: 'A replica is outdated or missing',
    kinds: ['replica-outdated'],
  },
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
  // The others cannot tell a failing agent from a dead host, so the page of that case leads here.
  'agent-fails': { title: 'An agent keeps failing', kinds: [] },
  'site-lost': {
    title: 'A site is lost',
    kinds: ['site-unreachable', 'site-diverged'],
  },
} as const satisfies Readonly<Record<string, Signs>>;

export type Runbook = keyof typeof runbooks;

export interface Trouble {
  readonly kind?: string | undefined;
  readonly reason?: Reason | undefined;
  readonly fields?: object;
  /** It counts only for a problem without a reason. */
  readonly text?: string;
}

/** The reason names the cause, so it counts before the kind, which may only name an effect. */
export function runbookOf({ kind = '', text = '', reason, fields = {} }: Trouble): Runbook | null {
  const entries = Object.entries<Signs>(runbooks) as [Runbook, Signs][];
  return (
    runbookFor({ reason: reason ?? releasedProblemReason(kind, text), fields }) ??
    entries.find(([, { kinds }]) => kinds.includes(kind))?.[0] ??
    null
  );
}

/** A mistyped name or parameter is no failure of the operation itself. @param code Ganeti's error code */
export function failedOp(op_id: string, code: string, info: ErrorInfo): Trouble {
  return ['unknown_entity', 'wrong_input'].includes(code) ? info : { kind: op_id, ...info };
}

export const manual_path = '/ui/manual/';

/**
 * @param manual_url where a node serves the manual. Without one, the link is the file of the Debian package.
 */
export function runbookLink(runbook: Runbook, manual_url: string | null): string {
  return manual_url === null
    ? `/usr/share/doc/skein/runbooks/${runbook}.md`
    : `${manual_url}runbooks/${runbook}.html`;
}
