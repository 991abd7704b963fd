/** Warns of a graphical console that anyone on the network can use. Pure. */
import type { Params } from '../../../config/model.ts';

/** Loopback, or the directory of a Unix socket. */
const local = /^(127\.|::1$|lo$|\/)/;

/**
 * @param filled hypervisor parameters with the defaults filled in
 * @param changed only a change to the graphical console's own parameters is warned of
 */
export function openScreenWarning(filled: Params, changed: Params = filled): string | null {
  if (!Object.keys(changed).some((name) => /^(vnc|spice)_/.test(name))) return null;
  const [bind, password, protocol] = filled['spice_bind']
    ? (['spice_bind', 'spice_password_file', 'SPICE'] as const)
    : (['vnc_bind_address', 'vnc_password_file', 'VNC'] as const);
  const address = String(filled[bind] ?? '');
  const by_certificate = protocol === 'VNC' && filled['vnc_x509_verify'] === true;
  if (address === '' || local.test(address) || filled[password] || by_certificate) return null;
  return `${protocol} on ${address} has no authentication: anyone who can reach the port controls the guest. Set ${password}, or ${bind}=127.0.0.1`;
}
