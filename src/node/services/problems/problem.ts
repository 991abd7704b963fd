/**
 * What an entry of the catalogue of problems consists of (docs/internals/problems.md). An entry declares its
 * kinds of problems, and finds them with a pure function of the facts.
 */
import type { Reason } from '../../../errors/reasons.ts';
import type { Runbook } from '../../../text/runbook-pages.ts';
import type { Problem, Severity, Subject } from '../health/health-types.ts';
import type { Facts } from './facts.ts';

/**
 * How long a problem usually lasts before it raises an alert. Together with the time for which a message
 * collects changes, that is less than a minute.
 */
export const usual_delay_s = 45;
/** The delay for what an inspection finds, which takes up to 25 s itself. */
export const inspection_delay_s = 15;
/** How long a planned outage, such as a reboot, may last before it raises an alert. */
export const maintenance_s = 30 * 60;

/**
 * A past event, such as a crash, counts as a problem for this long. It exceeds the longest pause between two
 * restarts.
 */
export const recent_s = 10 * 60;

export type VerifyType = 'ERROR' | 'WARNING' | 'NOTICE';

export interface Kind {
  /** One or two sentences in Markdown, for the manual. */
  readonly meaning: string;
  /** The usual remedy in Markdown, for the manual. */
  readonly remedy: string;
  /** The usual severity. `meaning` says when a problem has the other one. */
  readonly severity: Severity;
  /**
   * How long the problem usually must last before it raises an alert. The value applies with the default
   * length of the nodes' leases, and is scaled if the cluster uses another length.
   */
  readonly alert_after_s: number;
  /** The error code in `cluster verify`. It is Ganeti's wherever Ganeti has one. */
  readonly code: string;
  /** Its type in `cluster verify`, if that does not follow from the severity. */
  readonly verify_as?: VerifyType;
  readonly runbook?: Runbook;
}

/** A problem in the words of `cluster verify`, whose lines scripts have long relied on. */
export interface VerifyLine {
  /** It continues a sentence that begins with the object's name: `is degraded: smoke`. */
  readonly what: string;
  /** Set if `what` ends with a remedy. Otherwise that of the problem is appended. */
  readonly has_remedy?: true;
  /** If true, the line is left out when another check has added its own to the problem. */
  readonly is_fallback?: boolean;
  readonly type?: VerifyType;
  readonly code?: string;
  /** The type and name of the object, if Ganeti's is not the problem's subject. */
  readonly object?: readonly [type: string, name: string];
  readonly reason?: Reason;
}

/** A problem with all that its views need. Its `text` names no object except its subject. */
export interface Finding<K extends string = string> extends Problem {
  readonly kind: K;
  /** Further sentences, which may name other nodes and instances; '' if there are none. */
  readonly detail: string;
  /**
   * Replacements for readers who may not see `detail`. They are needed if the originals may name other
   * objects.
   */
  readonly restricted?: Partial<Pick<Problem, 'id' | 'next' | 'command'>>;
  /**
   * The IDs of the problems that would explain this one, the likeliest first. This problem is listed below
   * the first of them that exists.
   */
  readonly causes?: readonly string[];
  /**
   * The IDs under which another check reports this very fault. If one of them exists, this finding only adds
   * its lines to that problem.
   */
  readonly same_as?: readonly string[];
  /** See {@link Kind.alert_after_s}. */
  readonly alert_after_s: number;
  /** Without these, `cluster verify` prints the problem's own sentences. */
  readonly verify?: readonly VerifyLine[];
}

/** A finding as an entry returns it. What it leaves out comes from its kind, or is empty. */
export interface Found<K extends string>
  extends Pick<Finding<K>, 'kind' | 'subject' | 'text' | 'next'>,
    Partial<Omit<Finding, 'kind' | 'subject' | 'text' | 'next' | 'runbook'>> {}

export interface Entry<K extends string = string> {
  readonly kinds: Readonly<Record<K, Kind>>;
  find(facts: Facts): readonly Found<K>[];
  /**
   * Returns whether the facts cannot tell if an earlier problem of this subject persists, for example because
   * its node does not report. Its alert then stays active.
   */
  isUndecided?(facts: Facts, subject: Subject, kind: K): boolean;
}

export function defineProblems<K extends string>(
  entry: Pick<Entry<K>, 'kinds'> & Omit<Entry<NoInfer<K>>, 'kinds'>,
): Entry<K> {
  return entry;
}

/**
 * Builds a sentence from a label and a fragment such as a node's `health_reason`. The fragment's letter case
 * is kept, because it may begin with a name.
 */
export function sentence(label: string, fragment: string): string {
  return fragment === '' ? '' : `${label}: ${fragment.replace(/\.$/, '')}.`;
}

const max_details = 5;

/** Returns the lines of a problem in `cluster verify`, and its `detail` in the same words. */
export function saying(
  ...lines: readonly (VerifyLine | string)[]
): Required<Pick<Finding, 'detail' | 'verify'>> {
  const verify = lines.map((line) => (typeof line === 'string' ? { what: line } : line));
  const shown = verify
    .slice(0, max_details)
    .map(({ object, what }) => (object ? `${object.join(' ')} ${what}` : what));
  if (verify.length > max_details) shown.push(`and ${verify.length - max_details} more`);
  return { verify, detail: sentence('Finding', shown.join('; ')) };
}
