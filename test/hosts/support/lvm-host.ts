/** Shorthands for the tests of LVM. */
import assert from 'node:assert/strict';
import { waitUntil } from '../../cluster/support.ts';
import { ok, type UmlHost } from './uml-hosts.ts';

export const add = 'instance add -t plain -o skein-busybox+default --ignore-ipolicy -B memory=64m';

export function commandsOn(host: UmlHost) {
  const sh = async (script: string) => (await ok(host.sh(script))).trim();
  const skein = async (line: string) => (await ok(host.skein(...line.split(' ')))).trim();
  /** Returns standard error and standard output of a command that may fail. */
  async function output(line: string): Promise<string> {
    const { stdout, stderr } = await host.skein(...line.split(' '));
    return stderr + stdout;
  }
  return {
    sh,
    skein,
    output,
    async fails(line: string, message: RegExp): Promise<void> {
      const { code, stdout, stderr } = await host.skein(...line.split(' '));
      assert.notEqual(code, 0, stdout);
      assert.match(stderr + stdout, message);
    },
    async shows(line: string, text: RegExp): Promise<void> {
      let last = '';
      const matches = async () => {
        last = await output(line);
        return text.test(last.trim());
      };
      await waitUntil(matches, line, 45_000, 500).catch(() => assert.match(last.trim(), text));
    },
    deviceOf: (instance: string) => sh(`lvs --noheadings -o lv_path @originstname+${instance}`),
  };
}
