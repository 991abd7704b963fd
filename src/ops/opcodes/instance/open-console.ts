/** Warns of a graphical console that anyone on the network can use. Pure. */
import type { Params } from '../../../config/model.ts';

/** Matches a local bind address: loopback, or the directory of a Unix socket. */
const local = /^(127\.|::1$|lo$|\/)/;

/**
 * @param filled The hypervisor parameters, including the defaults.
 * @param changed The parameters that were changed. There is a warning only if they include a VNC or SPICE
 * parameter.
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
