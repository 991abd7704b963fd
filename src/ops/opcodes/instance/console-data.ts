/** Describes how to connect to the console of a running guest, in the format that Ganeti's clients expect. */
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Instance, Params } from '../../../config/model.ts';

export type ConsoleData = { readonly instance: string } & (
  | {
      readonly kind: 'ssh';
      readonly host: string;
      readonly user: string;
      readonly command: readonly string[];
    }
  | { readonly kind: 'vnc'; readonly host: string; readonly port: number; readonly display: number }
  | { readonly kind: 'spice'; readonly host: string; readonly port: number }
  | { readonly kind: 'msg'; readonly message: string }
);

/** The TCP port of VNC display 0. */
const vnc_base_port = 5900;

/**
 * As in Ganeti, the serial console is preferred, and a graphical console is identified by its bind address.
 * The serial console is reachable through any node, but the result names the guest's own node.
 * @param hvparams The hypervisor parameters, including the defaults.
 * @param port The port of the graphical console, as reported by the guest's host.
 */
export function consoleData(
  { name: instance, hypervisor }: Pick<Instance, 'name' | 'hypervisor'>,
  hvparams: Params,
  node_name: string,
  port: number | undefined,
): ConsoleData {
  if (!hypervisorHas(hypervisor, 'console'))
    return { instance, kind: 'msg', message: `Console not available for ${hypervisor} hypervisor` };
  const { serial_console, vnc_bind_address: vnc, spice_bind: spice } = hvparams;
  const command = ['skein', 'instance', 'console', instance];
  if (serial_console !== false) return { instance, kind: 'ssh', host: node_name, user: 'root', command };
  if (port !== undefined && spice) return { instance, kind: 'spice', host: String(spice), port };
  if (port !== undefined && vnc)
    return { instance, kind: 'vnc', host: String(vnc), port, display: port - vnc_base_port };
  return {
    instance,
    kind: 'msg',
    message: `Instance ${instance} has no serial console and no graphical console on a TCP port`,
  };
}
