/** What the rest of Skein needs to know about a hypervisor, without its driver. */
import type { Params } from '../model.ts';
import type { ParameterTable } from './parameter.ts';

export type HypervisorFeature =
  /** Running guests can move to another node. */
  | 'migration'
  /** A migration can copy local disks. */
  | 'disk-migration'
  /** The disks of a running guest can be read as they were at one instant. */
  | 'capture'
  /** Guests are processes of the host's QEMU, which may have to emulate their CPUs. */
  | 'qemu'
  /** It can boot a helper image, to install an OS or to zero free space. */
  | 'helper'
  /**
   * Its driver can resize a guest's memory automatically (`balloon.automatic`), and can start a guest with
   * less than its maximum.
   */
  | 'auto-balloon'
  /** Guests can have exclusive CPUs and memory. */
  | 'exclusive'
  /** Guests can get PCI and USB devices from device pools. */
  | 'passthrough'
  /** It has the two CD-ROM drives that ISOs from the catalog and cloud-init volumes go into. */
  | 'media'
  /** Guests have a serial or graphical console. */
  | 'console'
  /** Its NICs can have security groups, source checks and DHCP, and can be in private networks. */
  | 'filter'
  /** The hypervisor really connects NICs, so their links must exist and routed NICs need an address. */
  | 'network';

/** A parameter whose value cannot be combined with the other settings of an instance. */
export interface Conflict {
  readonly name: string;
  /** The error message. */
  readonly text: string;
}

/** The disks and NICs of an instance, with inherited parameters filled in. */
export interface GuestDevices {
  readonly disk_template: string;
  readonly disks: readonly Params[];
  /** How many of these disks hold UEFI variables or a TPM. The default is 0. */
  readonly state_disk_count?: number;
  readonly nic_modes: readonly string[];
}

export interface NewInstanceParams {
  readonly params: Params;
  /** A warning for the user who creates the instance. */
  readonly warning?: string;
}

export interface HypervisorTraits {
  /** One line of plain English. */
  readonly help: string;
  /** The feature level that introduced the hypervisor. The default is 1. */
  readonly level?: number;
  readonly params: ParameterTable;
  readonly features: readonly HypervisorFeature[];
  /**
   * Returns the parameters that conflict with each other or with the disk template.
   * @param params The parameters with their defaults filled in.
   */
  conflicts(params: Params, disk_template: string): readonly Conflict[];
  /**
   * Returns additional parameters to store with a new instance that has empty disks.
   * @param params The parameters with their defaults filled in.
   */
  forNewInstance?(params: Params, feature_level: number): Params;
  /**
   * Returns the sandbox parameters to store with every new instance, including one that is restored from a
   * backup.
   * @param params The parameters with their defaults filled in.
   */
  confineNewInstance?(params: Params, feature_level: number): NewInstanceParams;
  /**
   * Returns why the hypervisor cannot use these devices, as text that follows its name. Returns null if it
   * can use them.
   */
  deviceProblem?(params: Params, devices: GuestDevices): string | null;
  /**
   * Set if Skein cannot ensure that this hypervisor's guests stop writing when their host is cut off. They
   * therefore never fail over automatically. The text gives the reason.
   */
  readonly unfenced?: string;
  /** Rewrites values that mean something else in Ganeti, when a cluster is imported. */
  fromGaneti?(params: Params): Params;
  /** Leaves out what Ganeti would refuse, when a cluster is exported. */
  toGaneti?(params: Params): Params;
}
