/**
 * Set by the build, which adds the commit's time to a version between releases (scripts/build-version.mjs).
 */
declare const SKEIN_BUILD_VERSION: string | undefined;

/** Skein's own version, as in package.json. */
export const version: string = typeof SKEIN_BUILD_VERSION === 'string' ? SKEIN_BUILD_VERSION : '0.4.0';
