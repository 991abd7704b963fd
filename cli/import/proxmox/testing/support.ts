/** A scratch directory with stand-in programs, for the tests of imports from Proxmox. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import type { TestContext } from 'node:test';
import { localHost } from '../../source-host.ts';
import { type DiskContent, ImportError, type SourceHost } from '../../types.ts';

export function refusal(message: RegExp): (error: unknown) => true {
  return (error) => {
    assert.ok(error instanceof ImportError, String(error));
    assert.match(error.message, message);
    return true;
  };
}

export class Scratch {
  readonly root: string = realpathSync(mkdtempSync(join(tmpdir(), 'skein-proxmox-')));
  readonly host: SourceHost = localHost({ PATH: `${this.root}/bin:${process.env['PATH']}` });

  constructor(t: TestContext) {
    t.after(() => rmSync(this.root, { recursive: true }));
  }

  write(name: string, content: string | Buffer): string {
    const path = join(this.root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, { mode: 0o755 });
    return path;
  }

  program(name: string, script: string): void {
    this.write(`bin/${name}`, `#!/bin/sh\n${script}\n`);
  }

  /** Creates an image of 1 MiB, in the format that its name says. */
  image(name: string, backing?: string): string {
    const formatOf = (file: string): string => /\.(qcow2|vmdk)$/.exec(file)?.[1] ?? 'raw';
    const path = this.write(name, '');
    const base = backing === undefined ? [] : ['-b', backing, '-F', formatOf(backing)];
    execFileSync('qemu-img', ['create', '-f', formatOf(name), ...base, path, '1M']);
    return path;
  }

  /** Returns the files of a chain, relative to the directory. */
  files(content: DiskContent | undefined): readonly string[] {
    assert.equal(content?.kind, 'chain');
    return content.layers.map((layer) =>
      relative(this.root, (layer.format === 'vmdk' ? layer.extents[0]! : layer).file.path),
    );
  }
}
