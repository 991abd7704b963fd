/**
 * `npm start` and `npm test` load this first. It is plain JavaScript, so that it can explain an unsuitable
 * system before Node fails to load TypeScript or to read /proc.
 */
import process from 'node:process';

function problem() {
  if (process.platform !== 'linux')
    return "Skein's demonstration and tests need Linux, so run them in a Linux container or virtual machine.";
  if (Number.parseInt(process.versions.node, 10) >= 26) return null;
  return `Skein needs Node 26 or later instead of ${process.versions.node}, which "npm ci --include=optional" installs on x64 and arm64 with glibc.`;
}

const sentence = problem();
if (sentence !== null) {
  console.error(sentence);
  process.exit(1);
}
