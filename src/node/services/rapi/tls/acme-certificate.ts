/**
 * Chooses the certificate that was obtained through ACME for clients that ask for one of its names (SNI). All
 * other clients get the node's own certificate.
 */
import { createSecureContext, type SecureContext } from 'node:tls';
import { acme_key } from '../../../../config/acme/acme-schemas.ts';
import type { Member } from '../../../base/member-types.ts';

export function isNodeName({ state }: Member, name: string): boolean {
  return state.list('nodes').some((node) => node.name.toLowerCase() === name);
}

export function acmeContexts(member: Member): (server_name: string) => SecureContext | undefined {
  let loaded: { readonly sealed: string; readonly context: SecureContext } | undefined;
  return (server_name) => {
    const name = server_name.toLowerCase();
    const certificate = member.state.get('acme', acme_key)?.certificate;
    if (!certificate?.domains.includes(name) || isNodeName(member, name)) return undefined;
    try {
      if (loaded?.sealed !== certificate.pem) {
        const pem = member.unseal(certificate.pem);
        loaded = { sealed: certificate.pem, context: createSecureContext({ cert: pem, key: pem }) };
      }
      return loaded.context;
    } catch (error) {
      // The error is expected on a node that has just joined, because it does not have the cluster's key for
      // decrypting the certificate yet.
      member.env.log('debug', 'cannot load the ACME certificate', { error: (error as Error).message });
      return undefined;
    }
  };
}
