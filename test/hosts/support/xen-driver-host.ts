/** An emulated Xen host whose keeper and drivers a test can call. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { bootXenHost, type XenHost } from './xen-host.ts';
import type { XenCalls } from './xen-server.ts';

type Call = {
  [K in keyof XenCalls]: XenCalls[K] extends (...args: never) => unknown ? K : never;
}[keyof XenCalls];

export interface XenDriverHost extends XenHost {
  call<K extends Call>(name: K, ...args: Parameters<XenCalls[K]>): Promise<Awaited<ReturnType<XenCalls[K]>>>;
}

const programs = {
  'xen-server': './xen-server.ts',
  keeper: '../../../src/keeper/main.ts',
  'xen-monitor': '../../../src/drivers/hypervisor/xen/monitor/main.ts',
  'storage-helper': '../../../src/drivers/storage/storage-helper.ts',
};

/** Bundles the programs, because stripping their types would take long under emulation. */
export function bundlePrograms(dir: string): void {
  for (const [name, source] of Object.entries(programs)) {
    const entryPoints = [fileURLToPath(new URL(source, import.meta.url))];
    buildSync({
      entryPoints,
      outfile: join(dir, `${name}.mjs`),
      bundle: true,
      platform: 'node',
      format: 'esm',
    });
  }
}

export async function bootDriverHost(dir: string, n: 1 | 2): Promise<XenDriverHost> {
  const host = await bootXenHost(dir, n);
  await host.sh(`${process.execPath} /share/xen-server.mjs /share/keeper.mjs >/share/server${n}.log 2>&1 &
until [ -S /run/xen-server.sock ]; do kill -0 $!; sleep 1; done`);
  return {
    ...host,
    async call(...request) {
      const script = `socat -t 600 - UNIX:/run/xen-server.sock <<'END'\n${JSON.stringify(request)}\nEND\n`;
      const { value, error } = JSON.parse(await host.sh(script));
      if (error !== undefined) throw new Error(error);
      return value;
    },
  };
}
