/** What nodes report about Secure Boot certificates. It is read from the guests' disks and never stored. */

export interface SecureBootCertificate {
  /** `KEK` or `db`. */
  readonly variable: string;
  /** Null unless it is one of Microsoft's. */
  readonly name: string | null;
  readonly sha256: string;
}

export interface SecureBootCertificates {
  readonly present: readonly SecureBootCertificate[];
  /** The names of Microsoft's certificates of 2023 that the store lacks. */
  readonly missing: readonly string[];
}

/** What a node answers about one guest, or about the guests that it would create. */
export interface SecureBootReport {
  /** Null if they are not known. */
  readonly certificates: SecureBootCertificates | null;
  /** Why they are not known, or why the node cannot add the missing ones. */
  readonly problem: string | null;
}
