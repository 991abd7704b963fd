/**
 * Checks that Ganeti's own programs can read the files that Skein writes in Ganeti's formats: ssconf, the
 * text format of htools and the request to an allocator. For `config.data` see round-trip.ts.
 */
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cliOk, type Lab, rows } from '../../cluster/support.ts';
import { ganetiPrograms } from './peer.ts';
import type { RealGaneti } from './real-ganeti.ts';

/**
 * A Python script that calls every getter of Ganeti's ssconf class that takes no argument, except the one
 * that needs the files of Xen and LXC.
 */
const read_ssconf = `
import inspect, json, sys
sys.path.insert(0, "/usr/share/ganeti/3.0")
from ganeti import ssconf
store = ssconf.SimpleStore(cfg_location=sys.argv[1])
found = {name: getter() for name, getter in inspect.getmembers(store, inspect.ismethod)
         if name.startswith("Get") and name != "GetHvparams" and not inspect.signature(getter).parameters}
print(json.dumps({**found, "fake": store.GetHvparamsForHypervisor("fake")}))
`;

/** @param lab A lab with the single node n1, and with the cluster tags of api-calls.ts. */
export async function readBack(real: RealGaneti, lab: Lab): Promise<void> {
  const node = lab.node('n1');
  const there = (path: string): string => join(`/proc/${real.pid}/root`, path);
  const run = async (...argv: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await real.run(argv);
    assert.equal(code, 0, `${argv[0]}: ${stdout}${stderr}`);
    return stdout;
  };

  cpSync(join(node.run_dir, 'ssconf'), there('/tmp/ssconf'), { recursive: true, dereference: true });
  const ssconf = JSON.parse(await run('python3', '-c', read_ssconf, '/tmp/ssconf'));
  assert.partialDeepStrictEqual(ssconf, {
    GetMasterNode: 'n1',
    GetNodeList: ['n1'],
    GetNodePrimaryIPList: [`n1 ${node.address}`],
    GetNodesVmCapable: { n1: true },
    GetSshPortMap: { n1: 22 },
    GetClusterTags: ['env:test', 'owner:ops'],
    GetPrimaryIPFamily: 2,
    GetEnabledUserShutdown: false,
  });

  writeFileSync(there('/tmp/cluster.data'), await cliOk(lab, 'n1', ['export', 'ganeti', '--text']));
  const { length } = await rows(lab, 'n1', 'instance');
  assert.match(
    await run('hinfo', '-t', '/tmp/cluster.data'),
    new RegExp(`^Loaded 1 node, ${length} instances`, 'm'),
  );

  // Raise the vCPU ratio, so that one more instance fits however few CPUs this machine has.
  await cliOk(lab, 'n1', ['cluster', 'modify', '--ipolicy-vcpu-ratio', '64']);
  const ask = 'gnt-debug allocator --dir in -t diskless -o noop --disks 16 -m allocate new';
  const request = await ganetiPrograms(lab, node)(ask.split(' '));
  writeFileSync(there('/tmp/request.json'), request.stdout);
  // A cluster of one node is never N+1 redundant.
  const answer = JSON.parse(
    await run('/usr/lib/ganeti/iallocators/hail', '--no-capacity-checks', '/tmp/request.json'),
  );
  assert.deepEqual([answer.success, answer.result], [true, ['n1']], answer.info);
}
