import { missingRight } from '../../src/config/access/grants.ts';
import { mayCall, session } from './session.ts';

/**
 * Returns whether the user is a local user with every right. Pairing a site and restoring a configuration
 * require that, because they grant lasting access.
 */
export function ownsCluster(): boolean {
  const { rights = [], realm } = session.value ?? {};
  return (
    mayCall() &&
    !realm &&
    missingRight({ rights, is_token: false }, { rights: ['*:*'], is_token: false }) === null
  );
}
