/**
 * Finds the host's watchdog device, sets its timeout, and judges whether fencing can rely on it. Opening the
 * device starts the watchdog, which then resets the host unless it is petted (written to) within each
 * timeout. The keeper, the main process of skeind, does that. A watchdog that cannot be stopped again
 * (nowayout) is not used, because it would reset the host whenever skeind is stopped.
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
  /** The name that the driver reports for the watchdog. */
  readonly identity: string;
  /** The timeout that the driver reports, which may differ from the requested one. */
  readonly timeout_ms: number;
  /**
   * Why this watchdog may fail to reset a host that hangs or is paused as a whole, even if it has passed a
   * test. It is empty if there is no such reason.
   */
  readonly time_only: string;
}

export interface WatchdogDevice {
  readonly facts: WatchdogFacts;
  /** Starts the watchdog. @throws Error if another process has opened it */
  open(): void;
  /** Restarts the countdown to the reset. */
  pet(): void;
  /** Stops the watchdog, so that it does not reset the host. */
  stop(): void;
}

export type FoundWatchdog =
  | { readonly device: WatchdogDevice; readonly reason: '' }
  | { readonly device: null; readonly reason: string };

const wdctl_timeout_ms = 3_000;
/**
 * Failover waits for the watchdog, so a longer timeout would delay every failover from this node by minutes.
 */
const longest_timeout_ms = 60_000;

const ipmi_parameters = '/sys/module/ipmi_watchdog/parameters';
/** The values of the module's `action` that end everything on the host. */
const ipmi_actions = ['reset', 'power_cycle', 'power_off'];
/**
 * Limits the rate of pets. The keeper pets on every message of the agent, and an IPMI pet waits for the
 * controller.
 */
const least_pet_interval_ms = 100;

const none = (reason: string): FoundWatchdog => ({ device: null, reason });

/**
 * @param path the device, or `none` to use no watchdog
 * @param wanted_s the timeout to request; the driver may choose another, which is then used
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
  const trouble = requestTimeout(path, wanted_s);
  // Setting the timeout stops a watchdog that a dead keeper left running. If it still runs, another process
  // has it.
  if (isLeftRunning(path))
    return none(`${path} is in use, perhaps by systemd's RuntimeWatchdogSec${trouble}`);
  return usable(path, about('identity') ?? basename(sysfsDirectory(path)), about('timeout'), trouble);
}

/**
 * `ipmi_watchdog` bypasses the kernel's watchdog framework and has no sysfs directory: its module parameters
 * stand in.
 */
function findIpmiWatchdog(path: string, wanted_s: number): FoundWatchdog {
  const parameter = (name: string) => read(join(ipmi_parameters, name));
  if (parameter('nowayout') !== 'N') return cannotBeStopped(path);
  const action = parameter('action') ?? '';
  if (!ipmi_actions.includes(action))
    return none(
      `${path} has the IPMI action "${action}", expected one of ${ipmi_actions.join(', ')}: load ipmi_watchdog with action=reset`,
    );
  const trouble = requestTimeout(path, wanted_s);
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
 * Whether the watchdog may be running before this keeper has opened it, because an earlier keeper died
 * without stopping it or another process uses it. The IPMI driver does not report this, so its watchdog is
 * assumed to run.
 */
export function isLeftRunning(path: string): boolean {
  return isIpmi(path) || read(join(sysfsDirectory(path), 'state')) === 'active';
}

/**
 * Uses `wdctl`, because Node has no ioctl. Returns the text of an error, or an empty string. Not every driver
 * accepts every value, so the caller must read the timeout back.
 */
function requestTimeout(path: string, wanted_s: number): string {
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

/** Whether the kernel supports suspending and a systemd sleep target is not masked (linked to /dev/null). */
function canSleep(): boolean {
  if ((read('/sys/power/state') ?? '') === '') return false;
  return ['sleep', 'suspend', 'hibernate', 'hybrid-sleep'].some((target) => {
    try {
      return readlinkSync(`/etc/systemd/system/${target}.target`) !== '/dev/null';
    } catch {
      return true; // A target without a link is not masked.
    }
  });
}

/** Returns null if the file is missing or unreadable. */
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
    // An IPMI watchdog starts with the first pet after it is opened, so the rate limit must not skip that
    // pet.
    this.#petted_ms = Number.NEGATIVE_INFINITY;
    try {
      // Without this "magic close" character, the watchdog keeps running after the device is closed.
      writeSync(fd, 'V');
    } finally {
      closeSync(fd);
    }
  }
}
