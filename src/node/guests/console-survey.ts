/** Which consoles a guest on this host has, and what to do about those that it lacks. */
import type { HypervisorDriver } from '../../drivers/hypervisor/types.ts';
import type { Env } from '../host/env.ts';
import { within } from '../host/within.ts';
import type { ConsoleSurvey } from '../mesh/methods.ts';

const timeout_ms = 5_000;

export const not_running = 'The instance is not running.';

/** Each text fits into the 123 bytes of a WebSocket's close reason. */
export async function surveyLocalConsoles(
  env: Pick<Env, 'after'>,
  driver: Pick<HypervisorDriver, 'name' | 'list' | 'describe' | 'console' | 'screen' | 'spice'>,
  name: string,
): Promise<ConsoleSurvey | null> {
  const guests = await within(env.after, driver.list(), timeout_ms, 'listing guests');
  const serial = driver.console(name);
  if (serial.kind === 'starting' || !guests.some((guest) => guest.name === name)) return null;
  const { hvparams } = await driver.describe(name);
  const no_serial =
    hvparams['serial_console'] === false
      ? 'The instance has no serial port. Set the hypervisor parameter serial_console=true and restart it.'
      : `The ${driver.name} hypervisor has no serial console for this instance.`;
  const no_screen =
    hvparams['vga'] === 'none'
      ? 'The instance has no graphics card. Set the hypervisor parameter vga=std and restart it.'
      : 'The instance was started without a graphical console. Set the hypervisor parameter vga=std and restart it.';
  const has_screen = driver.screen?.(name).kind === 'unix';
  // The other consoles work even if QEMU's monitor is busy.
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
