/** Models hosts that are up, but on which guests do not start, do not keep running, or have no network. */
import type { BridgeFrames, Bridges } from '../../../src/drivers/network/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { SimProcess } from './sim-process.ts';

/**
 * - `no-bridge`: the checks before a start find the fault.
 * - `launch-fails`: only the start itself does.
 * - `guests-die`: a guest starts, and ends soon afterwards.
 * - `no-carrier`, `wrong-vlan`: guests run, but are cut off.
 */
export const partial_faults = [
  'no-bridge',
  'launch-fails',
  'guests-die',
  'no-carrier',
  'wrong-vlan',
] as const;

export type PartialFault = (typeof partial_faults)[number];

/** Whether guests start and run with this fault, and only lack their network. */
export const cutsOff = (fault: PartialFault | undefined): boolean =>
  fault === 'no-carrier' || fault === 'wrong-vlan';

const macOf = (host: string): string => `mac-of-${host}`;

export class PartialFaults {
  readonly faults = new Map<string, PartialFault>();
  readonly #nowMs: () => number;
  /** When each host's last frame reached the guests' switch. */
  readonly #sent_ms = new Map<string, number>();
  readonly #remembered = new Map<string, Readonly<Record<string, number>>>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** @throws DriverError if the host has no bridge */
  needBridge(host: string): void {
    if (this.faults.get(host) === 'no-bridge')
      throw new DriverError('not-found', 'the bridge does not exist');
  }

  /** @throws DriverError if the host cannot launch a guest with this number of NICs. */
  needLaunch(host: string, nics: number): void {
    if (nics > 0) this.needBridge(host);
    if (this.faults.get(host) === 'launch-fails')
      throw new DriverError('failed', 'the hypervisor has crashed');
  }

  /** Whether a guest on the host's bridge reaches the others. */
  isConnected(host: string): boolean {
    const fault = this.faults.get(host);
    return fault !== 'no-bridge' && fault !== 'no-carrier' && fault !== 'wrong-vlan';
  }

  bridgesOf(host: string, name: string): Bridges {
    const fault = this.faults.get(host);
    const settings = { is_up: true, filters_vlans: false, has_script: false, uplinks: ['eth1'], mtu: 1500 };
    return fault === 'no-bridge'
      ? {}
      : { [name]: { ...settings, mac: macOf(host), has_carrier: fault !== 'no-carrier' } };
  }

  framesOf(host: string, proc: SimProcess): BridgeFrames {
    return {
      concerns: () => true,
      send: async () => {
        if (this.isConnected(host)) this.#sent_ms.set(host, this.#nowMs());
        await proc.sleep(1_000);
      },
      heard: (_bridge, _uplinks, within_ms) =>
        proc.answer(5, () =>
          [...this.#sent_ms]
            .filter(
              ([from, at_ms]) =>
                from !== host && this.isConnected(host) && this.#nowMs() - at_ms <= within_ms,
            )
            .map(([from]) => macOf(from)),
        ),
      recall: () => proc.answer(1, () => this.#remembered.get(host) ?? {}),
      remember: (bridges) => proc.answer(5, () => void this.#remembered.set(host, bridges)),
    };
  }
}
