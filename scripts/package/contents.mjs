/**
 * Lists which files of a build go into each package. The packaging scripts copy these files, and the build
 * checks its bundles against the lists.
 */

/** The Debian package has these in /usr/lib/skein, beside Node and the `dependencies` of package.json. */
export const host_parts = ['bin', 'dist', 'package.json'];
/** The Debian package installs the provider elsewhere, and the compile cache is valid only on one machine. */
export const host_omits = ['dist/terraform', 'dist/cache'];
export const client_parts = ['dist/skein.cjs', 'dist/skein-often.cjs', 'dist/skein-whole.cjs'];
export const provider_bundle = 'dist/provider.cjs';

/** @type {(parts: readonly string[], path: string) => boolean} */
const within = (parts, path) => parts.some((part) => path === part || path.startsWith(`${part}/`));

/** @type {typeof import('./contents.d.mts').packagesOf} */
export function packagesOf({ files, dependencies }, built) {
  const modules = Object.keys(dependencies);
  // The provider's bundle is written only to its own directories.
  const in_dist = built.filter((path) => path !== provider_bundle);
  /** @type {(parts: readonly string[], omits?: readonly string[]) => string[]} */
  const chosen = (parts, omits = []) => in_dist.filter((path) => within(parts, path) && !within(omits, path));
  const npm_omits = files.filter((part) => part.startsWith('!')).map((part) => part.slice(1));
  return [
    { name: 'the Debian package', files: chosen(host_parts, host_omits), modules },
    { name: 'the npm tarball', files: chosen(files, npm_omits), modules },
    { name: 'the client package', files: chosen(client_parts), modules: [] },
    { name: 'the Terraform provider', files: [provider_bundle], modules: [] },
  ];
}
