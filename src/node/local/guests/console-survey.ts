/** Reports which consoles a guest on this host has. For each missing console, it says how to enable it. */
import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import { type Drivers, hypervisorOf } from '../../base/host/drivers.ts';
import type { ConsoleSurvey } from '../../base/peer-calls.ts';

const timeout_ms = 5_000;

export const not_running = 'The instance is not running.';

/**
 * Returns null if the guest is not running. The check does not disturb the guest, which may be frozen or in a
 * backup. Each message is short enough to be the close reason of a WebSocket.
 */
export async function surveyLocalConsoles(
  {
    env,
    state,
    drivers,
  }: { readonly env: Pick<Env, 'after'>; readonly state: StateView; readonly drivers: Drivers },
  instance: Instance,
): Promise<ConsoleSurvey | null> {
  const { name } = instance;
  const driver = hypervisorOf(drivers, instance.hypervisor);
  const guests = await within(env.after, driver.list(), timeout_ms, 'listing guests');
  const serial = driver.console(name);
  if (serial.kind === 'starting' || !guests.some((guest) => guest.name === name)) return null;
  const cluster = state.get('cluster', cluster_key);
  const hvparams = cluster ? fillHvParams(cluster, instance) : instance.hvparams;
  const no_serial =
    hvparams['serial_console'] === false
      ? 'The instance has no serial port. Set the hypervisor parameter serial_console=true and restart it.'
      : `This ${driver.name} guest was started without a serial console.`;
  const no_screen =
    hvparams['vga'] === 'none'
      ? 'The instance has no graphics card. Set the hypervisor parameter vga=std and restart it.'
      : 'The instance was started without a graphical console. Restart it, with the hypervisor parameter vga=std if needed.';
  const has_screen = driver.screen?.(name).kind === 'unix';
  // Errors and timeouts are ignored here, because the other consoles work even if QEMU's monitor is busy.
  const spice =
    driver.spice && within(env.after, driver.spice(name), timeout_ms, 'asking QEMU').catch(() => null);
  return {
    no_serial: serial.kind === 'unix' ? null : no_serial,
    no_vnc: has_screen
      ? null
      : driver.screen
        ? no_screen
        : `The ${driver.name} hypervisor has no graphical console in the web interface.`,
    spice: (await spice) ?? null,
  };
}
