/** What a hypervisor driver knows about the Secure Boot certificates in a store of UEFI variables. */
import type { SecureBootCertificates } from '../../config/hypervisors/secure-boot-report.ts';

export interface StoreWrite {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export interface Enrollment {
  readonly added: readonly string[];
  /** Each must be durable before the next begins. The store is then valid wherever they are interrupted. */
  readonly writes: readonly StoreWrite[];
}

/** A store may come from a guest. The functions that take one throw a `DriverError` if it is damaged. */
export interface SecureBootDriver {
  readonly store_bytes: number;
  certificatesIn(store: Uint8Array): SecureBootCertificates;
  /** Rejects if certificates are missing that this host cannot add. */
  planEnrollment(store: Uint8Array): Promise<Enrollment>;
  /** Rejects if this host lacks a package to give new guests all certificates. It runs no program. */
  checkPackages(): Promise<void>;
}
