/**
 * The standard terms for internal names, for output that people read. The state, JSON, list fields and
 * metrics keep the internal names, because scripts and other releases depend on them. An unknown name is
 * shown as it is.
 */
import { evidenceText, withEvidenceTerm, withoutOpcode } from '../errors/released-messages.ts';

const conditions: Readonly<Record<string, string>> = {
  member: 'healthy',
  ailing: 'degraded',
  suspect: 'unreachable',
  lost: 'down',
  fenced: 'down and powered off',
  returning: 'back, waiting for stable heartbeats',
  repaired: 'no instance depends on it',
  flapping: 'drained after repeated failures',
  heard: 'reachable',
};

const evidence_kinds: Readonly<Record<string, string>> = {
  create: 'created',
  boot: 'node rebooted',
  power: 'powered off',
  released: 'self-fenced',
  word: 'manual fence confirmation',
  horizon: 'failover timeout',
};

const resource_commands: Readonly<Record<string, string>> = {
  export: 'backup',
  extstorage: 'storage',
  schedule: 'backup schedule',
};

/** Returns the command that has `list` and `info` for a query resource, such as `skein backup schedule`. */
export const resourceCommand = (resource: string): string =>
  `skein ${resource_commands[resource] ?? resource}`;

/** Returns the standard term for a node's health, or for one word of its field `condition`. */
export const conditionTerm = (name: string): string => conditions[name] ?? name;

/**
 * Returns the standard term for a kind of evidence, which is the proof that allowed an instance to be
 * assigned to a new node.
 */
export const evidenceTerm = (kind: string): string => evidence_kinds[kind] ?? kind;

/**
 * Translates the condition in a text of the form `CONDITION: reason`. It keeps `lost`, `fenced` and
 * `suspect`, because the manual and other messages use them too.
 */
export const conditionText = (text: string): string =>
  text.replace(/^(member|ailing|heard)(?=:|$)/, conditionTerm);

export { evidenceText };

export function eventText({ kind, text }: { readonly kind: string; readonly text: string }): string {
  if (kind === 'node') return conditionText(text);
  return evidenceText(withEvidenceTerm(text, evidenceTerm));
}

/**
 * Rewords an error for people. The agent names the opcode and its parameter, as API clients need, but a
 * person has typed neither.
 */
export function failureText(message: string): string {
  return withEvidenceTerm(withoutOpcode(message), evidenceTerm);
}

/**
 * The item of `node health` that is OK if the BMC has the system UUID or serial number of the node's host.
 */
export const bmc_identity_item = 'BMC identity';
