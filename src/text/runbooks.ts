/**
 * Chooses the runbook for an alert, a finding or an error. That happens when they are shown, so nothing is
 * stored, and a link always names a page of the release that shows it. Pure.
 */
import { runbookFor } from '../errors/advice.ts';
import type { ErrorInfo } from '../errors/error-info.ts';

interface Signs {
  /** The heading of the page. */
  readonly title: string;
  /** Kinds of problems, codes of API errors, and opcodes that have failed. */
  readonly kinds: readonly string[];
  /** Job errors and findings have only Ganeti's codes, which are too coarse, so their texts decide. */
  readonly texts: readonly RegExp[];
}

/** By the name of the page in docs/runbooks. The first match counts, so causes come before their effects. */
export const runbooks = {
  'quorum-lost': {
    title: 'Quorum is lost',
    kinds: ['quorum-lost', 'no-quorum'],
    texts: [/no leader answered/, /no quorum confirmed/, /cluster has no leader/, /there is no leader:/],
  },
  'copied-host': {
    title: 'A host was copied, or has new hardware',
    kinds: ['node-copied'],
    texts: [/has a copy of the data directory of node/, /was on another machine/],
  },
  'change-address': {
    title: 'Change addresses or names',
    kinds: [],
    texts: [/(primary|secondary) IP \S+ is not an address of this host/],
  },
  'kept-replica': {
    title: 'Recover from a kept replica',
    kinds: [],
    texts: [/if the primary replica is lost for good/],
  },
  'replace-host': {
    title: 'Replace a host',
    kinds: [],
    texts: [/no other host can take its place/, /to give this host the place and the disks of/],
  },
  'share-hangs': {
    title: 'The share hangs',
    kinds: [],
    texts: [/shared storage directory \S+ does not answer/],
  },
  'disk-full': {
    title: 'A disk is full',
    kinds: ['directory-nearly-full', 'pool-nearly-full', 'instance-disk-full'],
    texts: [
      /not enough space/,
      /no space left on device/i,
      /there is no free space for/,
      /data directory is full/,
      /guests are paused when it is full/,
      /\d % full/,
    ],
  },
  'outdated-replica': {
    title: 'A replica is outdated or missing',
    kinds: ['replica-outdated'],
    texts: [/has the current data of/, /is known to be current/, /has a replica that cannot be used/],
  },
  'mirror-out-of-sync': {
    title: 'A mirror is out of sync',
    kinds: ['replica-out-of-sync', 'replicas-differ'],
    texts: [
      /(is|are) (still )?out of sync/,
      /(is|are) not in sync/,
      /out-of-sync secondary replica/,
      /has a stalled resync/,
      /the replicas of (instance )?\S+ differ/,
      /had an I\/O error on the replica/,
    ],
  },
  'host-died': {
    title: 'A host died',
    kinds: ['node-lost', 'node-fenced', 'node-unreachable', 'failover-held'],
    texts: [
      /\bis (suspect|lost|fenced)([:;]|$)/,
      /Its node \S+ is down/,
      /sure that the node is powered off/,
    ],
  },
  'guest-does-not-start': {
    title: 'A guest does not start',
    kinds: ['instance-down', 'OP_INSTANCE_STARTUP', 'OP_INSTANCE_REBOOT'],
    texts: [/should be running on node/],
  },
  // The others cannot tell a failing agent from a dead host, so the page of that case leads here.
  'agent-fails': { title: 'An agent keeps failing', kinds: [], texts: [] },
  'site-lost': {
    title: 'A site is lost',
    kinds: ['site-unreachable', 'site-diverged'],
    texts: [],
  },
} as const satisfies Readonly<Record<string, Signs>>;

export type Runbook = keyof typeof runbooks;

export interface Trouble {
  readonly kind?: string | undefined;
  readonly text?: string;
  readonly info?: ErrorInfo;
}

export function runbookOf({ kind = '', text = '', info }: Trouble): Runbook | null {
  const of_reason = info && runbookFor(info);
  if (of_reason !== undefined) return of_reason;
  const entries = Object.entries<Signs>(runbooks) as [Runbook, Signs][];
  const found = entries.find(
    ([, { kinds, texts }]) => kinds.includes(kind) || texts.some((sign) => sign.test(text)),
  );
  return found?.[0] ?? null;
}

/** A mistyped name or parameter is no failure of the operation itself. @param code Ganeti's error code */
export function failedOp(op_id: string, code: string, info: ErrorInfo): Trouble {
  return ['unknown_entity', 'wrong_input'].includes(code) ? { info } : { kind: op_id, info };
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
