import { missingRight } from '../../src/config/access/grants.ts';
import { mayCall, session } from './session.ts';

/**
 * Pairing a site and restoring a configuration grant lasting access, so they need a local user with every
 * right.
 */
export function ownsCluster(): boolean {
  const { rights = [], realm } = session.value ?? {};
  return (
    mayCall() &&
    !realm &&
    missingRight({ rights, is_token: false }, { rights: ['*:*'], is_token: false }) === null
  );
}
