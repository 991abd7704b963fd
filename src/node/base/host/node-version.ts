/**
 * Warns if the running Node.js version has known security vulnerabilities. This matters because the agent
 * listens on a network.
 */

/**
 * For each supported major version, the first release without known vulnerabilities, as [major, minor,
 * patch].
 */
const security_releases: readonly (readonly [number, number, number])[] = [
  [24, 22, 1],
  [26, 12, 1],
];

/**
 * Returns a warning about this Node.js version, or null if there is nothing to warn about.
 * @param version In the format of `process.version`, such as `v26.1.0`.
 */
export function nodeVersionWarning(version: string): string | null {
  const [major = 0, minor = 0, patch = 0] = version
    .replace(/^v/, '')
    .split(/[.-]/)
    .map((part) => Number.parseInt(part, 10) || 0);
  const wanted = security_releases.map((release) => release.join('.')).join(' or ');
  if (major > Math.max(...security_releases.map(([line]) => line))) return null;
  const release = security_releases.find(([line]) => line === major);
  if (!release) return `Node.js ${version} is not a supported release: expected at least ${wanted}`;
  const behind = minor < release[1] || (minor === release[1] && patch < release[2]);
  return behind ? `Node.js ${version} has known security vulnerabilities: expected at least ${wanted}` : null;
}
