/**
 * The host's watchdog as the kernel shows it: found, its timeout set and read back, and what it can prove. Opening it
 * starts it; from then on the host is reset when it is not written to for W. Guarantees: one that could not be stopped
 * again (nowayout) is left alone, since it would reset the host whenever skeind is stopped.
 */
import { execFileSync } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  readlinkSync,
  writeSync,
} from 'node:fs';
import { basename, join } from 'node:path';

export interface WatchdogFacts {
  /** The driver's name for it. */
  readonly identity: string;
  /** W, as read back. */
  readonly timeout_ms: number;
  /** Why it proves nothing of a host that stands still as a whole, whatever a test says; '' when it may. */
  readonly time_only: string;
}

export interface WatchdogDevice {
  readonly facts: WatchdogFacts;
  /** Starts it. @throws Error when somebody else has it. */
  open(): void;
  /** W begins anew. */
  pet(): void;
  /** Stops it. */
  stop(): void;
}

export type FoundWatchdog =
  | { readonly device: WatchdogDevice; readonly reason: '' }
  | { readonly device: null; readonly reason: string };

const wdctl_timeout_ms = 3_000;
/** Longer than this it would hold up every failover of its node for minutes. */
const longest_timeout_ms = 60_000;

const ipmi_parameters = '/sys/module/ipmi_watchdog/parameters';
/** The values of the module's `action` that end everything on the host. */
const ipmi_actions = ['reset', 'power_cycle', 'power_off'];
/** The keeper pets whenever it hears from the agent, and each pet of an IPMI watchdog waits for the controller's answer. */
const least_pet_interval_ms = 100;

const none = (reason: string): FoundWatchdog => ({ device: null, reason });

/**
 * @param path `none` for none
 * @param wanted_s the timeout to set; what the driver makes of it counts
 */
export function findWatchdog(path: string, wanted_s: number): FoundWatchdog {
  if (path === 'none') return none('disabled by SKEIN_WATCHDOG=none');
  try {
    accessSync(path, constants.W_OK);
  } catch (error) {
    return none(`${path}: ${(error as NodeJS.ErrnoException).code}`);
  }
  if (isIpmi(path)) return findIpmiWatchdog(path, wanted_s);
  const about = (file: string) => read(join(sysfsDirectory(path), file));
  if (about('nowayout') === null)
    return none(
      `${path} is not used: ${sysfsDirectory(path)}/nowayout is missing, so it is unknown whether it can be stopped again`,
    );
  if (about('nowayout') !== '0') return cannotBeStopped(path);
  const trouble = setTimeout_s(path, wanted_s);
  // One that a dead keeper left running was stopped by that.
  if (isLeftRunning(path))
    return none(`${path} is in use, perhaps by systemd's RuntimeWatchdogSec${trouble}`);
  return usable(path, about('identity') ?? basename(sysfsDirectory(path)), about('timeout'), trouble);
}

/** `ipmi_watchdog` bypasses the kernel's watchdog framework and has no sysfs directory: its module parameters stand in. */
function findIpmiWatchdog(path: string, wanted_s: number): FoundWatchdog {
  const parameter = (name: string) => read(join(ipmi_parameters, name));
  if (parameter('nowayout') !== 'N') return cannotBeStopped(path);
  const action = parameter('action') ?? '';
  if (!ipmi_actions.includes(action))
    return none(
      `${path} has the IPMI action "${action}", expected one of ${ipmi_actions.join(', ')}: load ipmi_watchdog with action=reset`,
    );
  const trouble = setTimeout_s(path, wanted_s);
  if (trouble !== '')
    return none(
      `${path} is in use, perhaps by systemd's RuntimeWatchdogSec, or its IPMI controller does not answer${trouble}`,
    );
  return usable(path, 'IPMI', parameter('timeout'), '');
}

function usable(path: string, identity: string, timeout_s: string | null, trouble: string): FoundWatchdog {
  const timeout_ms = Number(timeout_s ?? 'unknown') * 1000;
  if (!(timeout_ms >= 1000 && timeout_ms <= longest_timeout_ms))
    return none(
      `${path} resets after ${timeout_ms / 1000} s, expected 1 to ${longest_timeout_ms / 1000}${trouble}`,
    );
  return {
    device: new KernelWatchdog(path, { identity, timeout_ms, time_only: timeOnly(identity) }),
    reason: '',
  };
}

function cannotBeStopped(path: string): FoundWatchdog {
  return none(`${path} cannot be stopped once it is started (nowayout): load its module with nowayout=0`);
}

function sysfsDirectory(path: string): string {
  return join('/sys/class/watchdog', basename(path) === 'watchdog' ? 'watchdog0' : basename(path));
}

/** When the IPMI driver has taken /dev/watchdog, the framework numbers the other watchdogs from 1. */
function isIpmi(path: string): boolean {
  return (
    basename(path) === 'watchdog' &&
    !existsSync(sysfsDirectory(path)) &&
    existsSync(ipmi_parameters) &&
    existsSync(path)
  );
}

/**
 * Whether it may be running before this keeper has opened it: an earlier one died while it guarded something, or somebody else
 * has it. The IPMI driver does not tell, so its watchdog is assumed to run.
 */
export function isLeftRunning(path: string): boolean {
  return isIpmi(path) || read(join(sysfsDirectory(path), 'state')) === 'active';
}

/** By util-linux: Node has no ioctl. Not every driver takes every value, so what counts is read back. */
function setTimeout_s(path: string, wanted_s: number): string {
  try {
    execFileSync('wdctl', ['--settimeout', String(wanted_s), path], {
      timeout: wdctl_timeout_ms,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    return '';
  } catch (error) {
    return ` (wdctl --settimeout: ${(error as Error).message.trim().split('\n').at(-1)})`;
  }
}

function timeOnly(identity: string): string {
  if (/^software watchdog/i.test(identity))
    return 'softdog is a software watchdog, which stops when the host hangs';
  if (isVirtual()) return 'this host is a virtual machine: its watchdog stops when it is paused';
  if (canSleep())
    return 'this host can be suspended: run systemctl mask sleep.target suspend.target hibernate.target hybrid-sleep.target, then restart skeind';
  return '';
}

function isVirtual(): boolean {
  return (
    /^flags\s*:.*\bhypervisor\b/m.test(read('/proc/cpuinfo') ?? '') ||
    read('/sys/hypervisor/type') !== null ||
    read('/proc/device-tree/hypervisor/compatible') !== null ||
    /qemu|kvm|vmware|virtualbox|xen|bochs/i.test(read('/sys/class/dmi/id/sys_vendor') ?? '')
  );
}

/** The kernel can, and systemd would: a masked target is a link to /dev/null. */
function canSleep(): boolean {
  if ((read('/sys/power/state') ?? '') === '') return false;
  return ['sleep', 'suspend', 'hibernate', 'hybrid-sleep'].some((target) => {
    try {
      return readlinkSync(`/etc/systemd/system/${target}.target`) !== '/dev/null';
    } catch {
      return true; // no link: not masked
    }
  });
}

/** null: there is none, or it cannot be read. */
function read(path: string): string | null {
  try {
    return readFileSync(path, 'latin1').trim();
  } catch {
    return null;
  }
}

class KernelWatchdog implements WatchdogDevice {
  readonly facts: WatchdogFacts;
  readonly #path: string;
  #fd: number | null = null;
  #petted_ms = Number.NEGATIVE_INFINITY;

  constructor(path: string, facts: WatchdogFacts) {
    this.#path = path;
    this.facts = facts;
  }

  open(): void {
    this.#fd ??= openSync(this.#path, 'w');
  }

  pet(): void {
    const now_ms = performance.now();
    if (this.#fd === null || now_ms - this.#petted_ms < least_pet_interval_ms) return;
    writeSync(this.#fd, '\0');
    this.#petted_ms = now_ms;
  }

  stop(): void {
    if (this.#fd === null) return;
    const fd = this.#fd;
    this.#fd = null;
    // An IPMI watchdog starts with the first pet after it is opened, so that one is never left out.
    this.#petted_ms = Number.NEGATIVE_INFINITY;
    try {
      // The magic character: without it a close lets it run on.
      writeSync(fd, 'V');
    } finally {
      closeSync(fd);
    }
  }
}
