/**
 * Imports the `config.data` of a real Ganeti into a lab and exports it again
 * (docs/guide/migrating-from-ganeti.md). The same objects are listed three times and must match: in Ganeti,
 * in Skein, and in Ganeti again after its daemons have loaded the exported file.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { QueryKind } from '../../../src/node/services/query/fields/index.ts';
import type { QueryAnswer } from '../../../src/node/services/query/types.ts';
import { cliOk, type Lab, rows } from '../../cluster/support.ts';
import { furnish, secrets } from './furnish.ts';
import { ganetiPeer } from './peer.ts';
import type { RealGaneti } from './real-ganeti.ts';

const config_path = '/var/lib/ganeti/config.data';

/**
 * The objects that `furnish` created, and the fields to compare. Whether a guest runs and where its files are
 * is left out, because both change.
 */
const lists: readonly (readonly [what: QueryKind, names: readonly string[], fields: string])[] = [
  [
    'instance',
    ['app', 'db', 'soon'],
    `uuid serial_no pnode pnode.group.uuid os hypervisor forthcoming admin_state tags custom_osparams custom_beparams beparams
     custom_hvparams hv/acpi hv/disk_cache hv/kernel_path disk_template disk.sizes disk.names disk.uuids
     nic.macs nic.ips nic.modes nic.links nic.names nic.uuids nic.networks`,
  ],
  ['node', ['n1'], 'name pip sip group group.uuid tags vm_capable ndp/spindle_count'],
  ['group', ['east', 'west'], 'uuid alloc_policy node_list pinst_cnt tags ndp/spindle_count custom_ipolicy'],
  [
    'network',
    ['lan', 'spare'],
    'uuid network gateway network6 gateway6 mac_prefix free_count reserved_count map group_list tags',
  ],
  ['filter', [], 'uuid priority predicates action'],
];
const settings = ['mac_prefix', 'uid_pool', 'hidden_os', 'beparams', 'os_hvp', 'osparams', 'tags'];

type Query = (
  what: QueryKind,
  fields: readonly string[],
  filter: readonly unknown[] | null,
) => Promise<QueryAnswer>;

/** Values by kind, name and field. */
async function listed(query: Query, info: object): Promise<Readonly<Record<string, unknown>>> {
  const found = new Map(Object.entries(info).filter(([key]) => settings.includes(key)));
  for (const [what, names, text] of lists) {
    const fields = text.split(/\s+/);
    for (const name of names.length === 0 ? [null] : names) {
      const { data } = await query(what, fields, name === null ? null : ['=', 'name', name]);
      assert.equal(data.length, 1, `${what} ${name}`);
      for (const [at, [, value]] of data[0]!.entries())
        found.set(
          `${what} ${name} ${fields[at]}`,
          fields[at] === 'tags' ? new Set(value as string[]) : value,
        );
    }
  }
  assert.equal(found.get('mac_prefix'), 'aa:00:07');
  return Object.fromEntries(found);
}

async function listedThere(real: RealGaneti): ReturnType<typeof listed> {
  const ask = async (method: string, path: string, body?: object): Promise<unknown> => {
    const answer = await ganetiPeer(real).ask({ method, path, body });
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
    return answer.body;
  };
  return listed(
    async (what, fields, qfilter) =>
      (await ask('PUT', `/2/query/${what}`, { fields, qfilter })) as QueryAnswer,
    (await ask('GET', '/2/info')) as object,
  );
}

/**
 * A shell script that checks the file in $1 with Ganeti's Python code, and then restarts Ganeti's Haskell
 * daemons with that file.
 */
const take_over = `
python3 -c "
import sys
sys.path.insert(0, '/usr/share/ganeti/default')
from ganeti import config
sys.exit('; '.join(config.ConfigWriter(cfg_file='$1', offline=True).VerifyConfig()) or None)"
for name in luxid wconfd; do /usr/lib/ganeti/daemon-util stop ganeti-$name; done
cat $1 > ${config_path}
for name in wconfd luxid; do /usr/lib/ganeti/daemon-util start ganeti-$name --no-voting --yes-do-it; done
`;

/** Runs the round trip, after which this Ganeti is unusable. The lab must have a node n1 and no instances. */
export async function roundTrip(real: RealGaneti, lab: Lab): Promise<void> {
  const there = async (script: string, ...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await real.run(['sh', '-ec', script, 'sh', ...args]);
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout;
  };
  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const node = lab.node('n1');
  await furnish(real);
  const theirs = await listedThere(real);
  const text = await there(`cat ${config_path}`);
  writeFileSync(join(lab.dir, 'config.data'), text, { mode: 0o600 });

  const told = await skein('import ganeti --dry-run config.data');
  assert.match(told, /^instances +4 +0 +0$/m);
  assert.deepEqual(await rows(lab, 'n1', 'instance'), []);
  assert.equal(await skein('import ganeti --yes --filters config.data'), told);
  const ours = await listed(
    (what, fields, filter) => node.call('query2', { what, fields, filter, ganeti: true }),
    await node.call('cluster.info', {}),
  );
  assert.deepEqual(ours, theirs);
  assert.match(await skein('import ganeti config.data'), /There is nothing to import\./);

  const exported = await skein('export ganeti --master n1');
  const state = JSON.stringify(await node.call('config.get', {}));
  for (const [key, secret] of Object.entries(secrets)) {
    assert.ok(text.includes(secret) && state.includes(`"${key}"`), `${key} has come`);
    assert.ok(!`${told}${state}${exported}`.includes(secret), `${key} is told by nothing`);
  }
  await there('printf %s "$1" > /root/exported', exported);
  await there(take_over, '/root/exported');
  assert.deepEqual(await listedThere(real), theirs);
}
