export interface Package {
  readonly name: string;
  /** Paths from the package's root. */
  readonly files: readonly string[];
  /** What it has in node_modules. */
  readonly modules: readonly string[];
}

export const host_parts: readonly string[];
export const host_omits: readonly string[];
export const client_parts: readonly string[];
export const provider_bundle: string;

/** @param built the launchers, and all that the build puts directly into dist/ */
export function packagesOf(
  manifest: { readonly files: readonly string[]; readonly dependencies: Readonly<Record<string, string>> },
  built: readonly string[],
): readonly Package[];
