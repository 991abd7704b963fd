/**
 * Warns if the running Node.js version has known security vulnerabilities. This matters because the agent
 * listens on a network.
 */

/** The first release of the supported major version that has no known vulnerabilities. */
const secure = { major: 26, minor: 12, patch: 1 } as const;

/**
 * Returns a warning about this Node.js version, or null if there is nothing to warn about.
 * @param version In the format of `process.version`, such as `v26.1.0`.
 */
export function nodeVersionWarning(version: string): string | null {
  const [major = 0, minor = 0, patch = 0] = version
    .replace(/^v/, '')
    .split(/[.-]/)
    .map((part) => Number.parseInt(part, 10) || 0);
  const wanted = `${secure.major}.${secure.minor}.${secure.patch}`;
  if (major > secure.major) return null;
  if (major < secure.major)
    return `Node.js ${version} is not a supported release: expected at least ${wanted}`;
  const behind = minor < secure.minor || (minor === secure.minor && patch < secure.patch);
  return behind ? `Node.js ${version} has known security vulnerabilities: expected at least ${wanted}` : null;
}
