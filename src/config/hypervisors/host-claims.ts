/**
 * Finds the devices and ports of the host that a guest's parameters claim. Only one guest on a host can have
 * each. The functions have no side effects.
 */
import { type ExtraOption, extraOptions, property } from './kvm-extra.ts';
import { usbDevices } from './kvm-values.ts';

export interface HostClaim {
  readonly type: 'PCI device' | 'USB device' | 'USB model' | 'TCP port' | 'vsock address';
  /** `0000:03:00.0`, the bus and address `1.4`, the vendor and product `0529:0001`, or a number. */
  readonly id: string;
}

/** The hypervisor parameters that can claim a device or a port of the host. */
export const claiming_parameters = ['kvm_extra', 'usb_devices', 'pci_pass'] as const;

const first_vnc_port = 5900;

function pciClaim(address: string): readonly HostClaim[] {
  const [, domain = '0000', rest] =
    /(?:([0-9a-f]{4}):)?([0-9a-f]{2}:[0-9a-f]{2}\.[0-7])/i.exec(address) ?? [];
  return rest === undefined ? [] : [{ type: 'PCI device', id: `${domain}:${rest}`.toLowerCase() }];
}

function deviceClaims(option: ExtraOption): readonly HostClaim[] {
  const get = (key: string): string | undefined => property(option, key);
  const driver = get('driver') ?? option.value?.split(',')[0] ?? '';
  if (driver.startsWith('vfio-pci')) return pciClaim(get('host') ?? get('sysfsdev') ?? '');
  if (driver.startsWith('vhost-vsock')) return [{ type: 'vsock address', id: get('guest-cid') ?? '' }];
  if (driver !== 'usb-host') return [];
  const hex = (key: string): string => Number(get(key)).toString(16).padStart(4, '0');
  if (get('vendorid') && get('productid'))
    return [{ type: 'USB model', id: `${hex('vendorid')}:${hex('productid')}` }];
  return get('hostbus') && get('hostaddr')
    ? [{ type: 'USB device', id: `${Number(get('hostbus'))}.${Number(get('hostaddr'))}` }]
    : [];
}

/**
 * Returns the ports on which QEMU listens because of this option. With `to=`, QEMU picks a free port itself,
 * so no port is claimed.
 */
function listeningPorts(option: ExtraOption): readonly (string | undefined)[] {
  const { name, value = '' } = option;
  if (property(option, 'to') !== undefined) return [];
  const is_server = /,server(=(on|yes|true))?(,|$)/.test(value);
  const port = /^(?:mon:)?(?:tcp|telnet|websocket):[^,]*:(\d+)/.exec(value)?.[1];
  switch (name) {
    case '-s':
      return ['1234'];
    case '-gdb':
      return [port];
    case '-spice':
      return [property(option, 'port'), property(option, 'tls-port')];
    case '-chardev':
      return is_server ? [property(option, 'port')] : [];
    case '-vnc':
    case '-display': {
      const display = /^(?!unix:)[^,]*:(\d+)(,|$)/.exec(value)?.[1];
      const listens = display !== undefined && !/,reverse\b/.test(value);
      return listens ? [String(first_vnc_port + Number(display))] : [];
    }
    default:
      return [
        is_server ? port : undefined,
        ...[...value.matchAll(/hostfwd=(?:tcp)?:[^:,]*:(\d+)-/g)].map(([, forwarded]) => forwarded),
      ];
  }
}

export function hostClaims(params: Readonly<Record<string, unknown>>): readonly HostClaim[] {
  const text = (name: (typeof claiming_parameters)[number]): string => String(params[name] ?? '');
  const options = [
    ...extraOptions(text('kvm_extra')),
    ...usbDevices(text('usb_devices')).map((value) => ({ name: '-device', value: value ?? '' })),
  ];
  const ports = options.flatMap(listeningPorts).filter((port) => Number(port) > 0);
  return [
    ...text('pci_pass').split(';').flatMap(pciClaim),
    ...options.filter(({ name }) => name === '-device').flatMap(deviceClaims),
    ...ports.map((port): HostClaim => ({ type: 'TCP port', id: String(Number(port)) })),
  ];
}

export const claimText = ({ type, id }: HostClaim): string => `${type} ${id}`;

/**
 * Whether the guest can start without the device. QEMU starts without a USB device that is named by its
 * model, and attaches it when it appears.
 */
export const isOptional = ({ type }: HostClaim): boolean => type === 'USB model';
