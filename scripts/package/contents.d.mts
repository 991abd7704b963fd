export interface Package {
  readonly name: string;
  /** The package's files, relative to its root. */
  readonly files: readonly string[];
  /** The modules that the package has in node_modules. */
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
