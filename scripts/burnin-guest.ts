/**
 * Compiles the guest of `skein cluster burnin` into a TypeScript module. It needs Debian 12's gcc and
 * binutils for x86.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const guest_dir = join(import.meta.dirname, '../cli/burnin/guest');
const source_dir = join(guest_dir, 'source');
const compiler_flags = [
  '-std=gnu11',
  '-m32',
  '-march=i686',
  '-mgeneral-regs-only',
  '-O1',
  '-Wall',
  '-Wextra',
  '-Werror',
  '-ffreestanding',
  '-fno-pie',
  '-fno-stack-protector',
  '-fno-strict-aliasing',
  '-fcf-protection=none',
];

function filesIn(dir: string, pattern: RegExp): readonly string[] {
  return readdirSync(dir)
    .filter((name) => pattern.test(name))
    .sort()
    .map((name) => join(dir, name));
}

/** Tests pass other sources to build their own guests from the same drivers. */
export function compileGuest(sources: readonly string[] = filesIn(source_dir, /\.[cS]$/)): Buffer {
  const cwd = mkdtempSync(join(tmpdir(), 'burnin-guest-'));
  const options = { cwd, timeout: 60_000 };
  try {
    execFileSync('gcc', [...compiler_flags, '-c', ...sources], options);
    const layout = join(source_dir, 'layout.ld');
    execFileSync('ld', ['-m', 'elf_i386', '-T', layout, '-o', 'guest', ...filesIn(cwd, /\.o$/)], options);
    return readFileSync(join(cwd, 'guest'));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/**
 * Returns a hash of the program and its current sources, so that a test without a compiler notices a change
 * to either.
 */
export function buildDigest(program: Uint8Array): string {
  const hash = createHash('sha256').update(compiler_flags.join(' ')).update(program);
  for (const file of filesIn(source_dir, /\.(c|h|S|ld)$/)) hash.update(readFileSync(file));
  return hash.digest('hex');
}

if (import.meta.main) {
  const program = compileGuest();
  const lines = [
    '/** `node scripts/burnin-guest.ts` generates this file from the folder `source`. Do not edit it. */',
    `export const build_digest: string = '${buildDigest(program)}';`,
    'export const program_base64: string = `',
    ...program.toString('base64').match(/.{1,100}/g)!,
    '`;\n',
  ];
  writeFileSync(join(guest_dir, 'program.ts'), lines.join('\n'));
}
