/** Asks a host's libvirt. Domains are addressed by UUID, because virsh takes a name such as "2" for an ID. */

import type { Element } from '../../ovf/xml.ts';
import { type Argv, ImportError, type SourceHost } from '../types.ts';
import type { Location } from './disks.ts';
import { type Directories, system_directories } from './domain.ts';
import { parseDocument, quoted } from './elements.ts';

const login_settings = `printf '%s\\n' "\${LIBVIRT_DEFAULT_URI:-qemu:///system}" "\${XDG_CONFIG_HOME:-$HOME/.config}"`;
const batch_size = 200;

export class Virsh {
  readonly host: SourceHost;
  readonly directories: Directories;
  readonly #uri: string;

  private constructor(host: SourceHost, uri: string, directories: Directories) {
    this.host = host;
    this.directories = directories;
    this.#uri = uri;
  }

  static async on(host: SourceHost): Promise<Virsh> {
    const [uri = '', config] = (await host.run(['sh', '-c', login_settings])).split('\n');
    // Another host's libvirt would name paths that mean other files here.
    const [, scope] = /^qemu(?:\+unix)?:\/\/\/(system|session)(\?|$)/.exec(uri) ?? [];
    if (scope === undefined)
      throw new ImportError(
        `LIBVIRT_DEFAULT_URI is ${quoted(uri)}: expected qemu:///system or qemu:///session`,
        'unset it, and name the host that has the guests as the source',
      );
    const own = { nvram: `${config}/libvirt/qemu/nvram`, swtpm: `${config}/libvirt/qemu/swtpm` };
    return new Virsh(host, uri, scope === 'system' ? system_directories : own);
  }

  command(...words: Argv): Argv {
    return ['virsh', '-c', this.#uri, ...words];
  }

  run(...words: Argv): Promise<string> {
    return this.host.run(this.command(...words));
  }

  /** Returns the XML of each object in a list of UUIDs. One virsh prints many, which saves its start. */
  async documents(list: string, dump: string, kind: string): Promise<readonly Element[]> {
    const uuids = list.match(/[\da-f]{8}-[\da-f-]{27}/g) ?? [];
    const found: Element[] = [];
    for (let at = 0; at < uuids.length; at += batch_size) {
      const commands = uuids.slice(at, at + batch_size).map((uuid) => `${dump} ${uuid}`);
      found.push(...parseDocument(`<all>${await this.run(commands.join('; '))}</all>`, 'all').children);
    }
    if (found.length !== uuids.length)
      throw new ImportError(
        `libvirt did not describe every ${kind} that it had listed`,
        'the same command again',
      );
    return found;
  }

  /** Returns null for a volume that is missing, is in an inactive pool, or is on the network. */
  async pathOf(location: Location): Promise<string | null> {
    if ('path' in location) return location.path;
    const { pool, volume } = location;
    const path = await this.host.attempt(this.command('vol-path', `--pool=${pool}`, `--vol=${volume}`));
    return path?.startsWith('/') ? path.replace(/\n+$/, '') : null;
  }
}
