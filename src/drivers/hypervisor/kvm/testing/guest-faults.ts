/**
 * Test helpers that simulate a guest's crash, suspend, power-off or watchdog by writing to QEMU's I/O ports.
 * Pass them the socket of the guest's second QEMU monitor (`reset_qmp`), which the agent normally leaves
 * free.
 */
import { connectQmp } from '../qmp.ts';

const timeout_ms = 20_000;

export async function askMonitor(
  socket: string,
  command: string,
  args?: Record<string, unknown>,
): Promise<unknown> {
  const client = await connectQmp(socket, { timeout_ms });
  try {
    return await client.execute(command, args, timeout_ms);
  } finally {
    client.close();
  }
}

/** Runs a command of QEMU's human monitor, as an administrator would type it. */
export const typeInMonitor = (socket: string, line: string): Promise<unknown> =>
  askMonitor(socket, 'human-monitor-command', { 'command-line': line });

/**
 * The monitor commands that trigger each event. `suspend` and `power_off` work only after the firmware has
 * set up the ACPI ports.
 */
export const port_writes = {
  panic: 'o /b 0x505 1',
  crash_dump: 'o /b 0x505 2',
  suspend: 'o /h 0x604 0x2400',
  power_off: 'o /h 0x604 0x2000',
} as const;

/**
 * Starts the watchdog with its fast clock, so that it fires after two seconds. The firmware must be done with
 * the PCI bus.
 */
export async function startWatchdog(socket: string): Promise<void> {
  const [bus] = (await askMonitor(socket, 'query-pci')) as { devices: { qdev_id: string; slot: number }[] }[];
  const { slot } = bus!.devices.find(({ qdev_id }) => qdev_id === 'skein-watchdog')!;
  const select = (register: number) => `o /w 0xcf8 ${0x8000_0000 + slot * 0x800 + register}`;
  for (const line of [select(0x60), 'o /h 0xcfc 4', select(0x68), 'o /b 0xcfc 2'])
    await typeInMonitor(socket, line);
}
