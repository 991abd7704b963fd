/** A test helper that makes the disks of a real guest fail. */
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { requireProgram } from '../process/program-path.ts';

/**
 * Writes a wrapper script for QEMU, and returns its path for use as `kvm_path`. The wrapper puts a `blkdebug`
 * node in front of each image, which injects these errors.
 */
export async function faultyQemu(dir: string, errors: readonly object[]): Promise<string> {
  const path = join(dir, 'qemu');
  const head = '{"node-name":"file';
  const faulty = `"driver":"blkdebug","inject-error":${JSON.stringify(errors)},"image":{`;
  const script = `#!/bin/sh
left=$#
while [ $left -gt 0 ]; do
  word=$1; shift; left=$((left - 1))
  case $word in '${head}'*) word="\${word%%,*},"'${faulty}'"\${word#*,}}" ;; esac
  set -- "$@" "$word"
done
exec '${await requireProgram('qemu-system-x86_64')}' "$@"
`;
  await writeFile(path, script);
  await chmod(path, 0o700);
  return path;
}
