/**
 * Names of removed nodes. The configuration forgets them, but the evidence of a change of owner names the
 * former one.
 */
import type { OwnerChange } from '../../../config/model.ts';

/**
 * How each kind of evidence names its node. The texts are stored, so the wording of older releases counts
 * too.
 */
const naming = [
  /\b(?:on|from) node ([^\s,;]+)/,
  /^node (\S+) is in boot /,
  /^(\S+) (?:is down:|has rebooted|not heard for|was seen with boot) /,
  / (?:confirmed|reports|said|says) that (\S+) (?:is powered off|is off|has no power)/,
  /^the keeper of (\S+) has (?:stopped|ended) /,
];

/** Undefined: the log does not tell. */
export function formerName(owner_log: readonly OwnerChange[], node_uuid: string): string | undefined {
  return owner_log
    .filter(({ from }) => from?.node === node_uuid)
    .flatMap(({ evidence }) => naming.flatMap((pattern) => pattern.exec(evidence.text)?.[1] ?? []))
    .at(0);
}
