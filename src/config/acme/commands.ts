/** The commands that change the ACME settings and record the progress of certificate orders. */
import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { type Acme, account, acme_key, certificate, settings } from './acme-schemas.ts';

function enabled(draft: Draft): Acme {
  return draft.get('acme', acme_key) ?? refuse('not-found', 'ACME is not enabled');
}

/**
 * The fields that each step of an order has: the revision that it expects, and the new revision that it sets.
 */
const step = { replaces: is.id, revision: is.id };

function unchanged(draft: Draft, revision: string): Acme {
  const acme = enabled(draft);
  if (acme.revision !== revision) refuse('stale', 'the ACME settings have changed, or the order has ended');
  return acme;
}

export const commands = {
  /**
   * Enables ACME or changes its settings, and discards an open order. The current certificate stays until a
   * new one has arrived.
   */
  'acme-enable': command({
    level: 4,
    fields: { revision: is.id, settings, account },
    apply(draft, { revision, settings, account }): void {
      const certificate = draft.get('acme', acme_key)?.certificate ?? null;
      const progress = { ordering: false, next_order: 0, failure: null };
      draft.put('acme', acme_key, { revision, settings, account, certificate, ...progress });
    },
  }),
  'acme-disable': command({
    level: 4,
    fields: {},
    apply(draft): void {
      enabled(draft);
      draft.delete('acme', acme_key);
    },
  }),
  /** Makes the next order due at once. If an order is already open, that order satisfies the request. */
  'acme-renew': command({
    level: 4,
    fields: {},
    apply(draft): void {
      draft.put('acme', acme_key, { ...enabled(draft), next_order: 0 });
    },
  }),
  'acme-order-begin': command({
    level: 4,
    fields: step,
    apply(draft, { replaces, revision }): void {
      draft.put('acme', acme_key, { ...unchanged(draft, replaces), revision, ordering: true });
    },
  }),
  'acme-order-succeeded': command({
    level: 4,
    fields: { ...step, certificate, next_order: is.time },
    apply(draft, { replaces, revision, certificate, next_order }): void {
      const acme = unchanged(draft, replaces);
      draft.put('acme', acme_key, {
        ...acme,
        revision,
        certificate,
        next_order,
        ordering: false,
        failure: null,
      });
    },
  }),
  'acme-order-failed': command({
    level: 4,
    fields: { ...step, error: is.text, next_order: is.time },
    apply(draft, { replaces, revision, error, next_order, time }): void {
      const acme = unchanged(draft, replaces);
      const failure = { count: (acme.failure?.count ?? 0) + 1, since: acme.failure?.since ?? time, error };
      draft.put('acme', acme_key, { ...acme, revision, next_order, ordering: false, failure });
    },
  }),
};
