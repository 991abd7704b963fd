/**
 * The Debian package under systemd, on minimal installations of Debian 12 and 13 that have only what the
 * package depends on: installation from the repository, a cluster with a guest, an upgrade under that guest,
 * a restart, and removal.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { addRepositoryScript, buildRepository, dependenciesOf } from './support/apt-repository.ts';
import {
  bootContainer,
  type Container,
  containerSkipReason,
  debianRoot,
  until,
} from './support/systemd-container.ts';

const skip = containerSkipReason();
const share = mkdtempSync(join(tmpdir(), 'skein-package-'));
let deb: string;

const web_server = `require('node:http').createServer((request, response) =>
  require('node:fs').readFile('/srv' + request.url, (error, data) => response.writeHead(error ? 404 : 200).end(data)),
).listen(8080, '127.0.0.1')`;

before(() => {
  if (skip) return;
  deb = buildRepository(share, '--deb-version', '1.0');
  writeFileSync(join(share, 'web-server.cjs'), web_server);
  // A boot sector that halts: `hlt`, and a jump back to it.
  const image = Buffer.alloc(1 << 20);
  image.set([0xf4, 0xeb, 0xfd]);
  image.set([0x55, 0xaa], 510);
  writeFileSync(join(share, 'guest.img'), image);
});
after(() => rmSync(share, { recursive: true, force: true }));

for (const suite of ['bookworm', 'trixie'])
  describe(`the package on Debian ${suite}`, { skip, timeout: 1_200_000 }, () => {
    let host: Container;
    before(async () => {
      host = await bootContainer(await debianRoot(suite, dependenciesOf(join(share, deb))), share);
    });
    after(() => host?.stop());

    // For dpkg, installing the same version again is an upgrade like any other.
    const install = () => host.sh('apt-get install --yes --reinstall --no-install-recommends skein');
    const update = () => host.sh('rm -r /var/lib/apt/lists; apt-get update --error-on=any');
    const unit = (property: string) => host.sh(`systemctl show --value --property ${property} skeind`);
    /** The process ids whose command line matches, with its words joined by spaces. */
    const pids = (pattern: string) =>
      host.sh(`for p in /proc/[0-9]*; do
        if tr '\\0' ' ' <$p/cmdline | grep -qE '${pattern}'; then echo \${p#/proc/}; fi
      done 2>/dev/null`);
    const agentPid = () => pids('^[^ ]*node [^ ]*agent.mjs');
    const guestPid = () => pids('^[^ ]*qemu-system.*guest=web1');
    const guestRuns = () =>
      until('the guest to run', async () => {
        const status = await host.sh('skein instance list --no-headers -o status web1');
        return status === 'running' && guestPid();
      });

    test('apt accepts the repository without a warning', async () => {
      assert.doesNotMatch(await host.sh(addRepositoryScript()), /^(W|E|Warning|Error):/m);
      assert.match(await host.sh('apt-cache policy skein'), /Candidate: 1\.0/);
    });

    test('apt refuses a changed package or index', async () => {
      const changes = [
        [`printf changed | dd of=${deb} bs=1 seek=100000 conv=notrunc`, install, /Hash Sum mismatch/],
        ["sed -i 's/^Version: 1.0/Version: 2.0/' Packages", update, /Hash Sum mismatch/],
        ["sed -i 's/^Label: Skein/Label: Other/' InRelease", update, /is not signed/],
        ['rm InRelease', update, /does not have a Release file/],
      ] as const;
      for (const [change, use, message] of changes) {
        await host.sh(`cd /srv/skein-repository; ${change}`);
        try {
          await assert.rejects(use(), message, change);
        } finally {
          await host.sh('cp -r /share/skein-repository /srv/');
          await update();
        }
      }
    });

    test('installing starts and enables the agent', async () => {
      await host.sh('ip link add br0 type bridge; ip address add 192.0.2.11/24 dev br0');
      await host.sh('ip link add uplink type veth; ip link set uplink master br0 up; ip link set veth0 up');
      await host.sh('ip link set br0 up; ip route add default via 192.0.2.1');
      await install();
      assert.equal(await unit('UnitFileState'), 'enabled');
      assert.match(await host.sh('skein status || :'), /not in a cluster/);
      await host.sh('test -d /srv/skein/file-storage; touch /run/installed');
      assert.match(await host.sh('skein --version; skeind --version'), /^skein \d.*\nskeind \d/);
    });

    test('its native modules find their libraries', async () => {
      const libraries = await host.sh(
        "find /usr/lib/skein -regex '.*[.]\\(node\\|so\\)' -exec ldd {} + 2>&1",
      );
      assert.match(libraries, /fast-path\.node/);
      assert.match(libraries, /quota-errors\.so/);
      assert.doesNotMatch(libraries, /not found/);
    });

    test('the repository also works from a static web server, which the later upgrades use', async () => {
      await host.sh('cp "$(skein --print-node)" /opt/node; systemd-run /opt/node /share/web-server.cjs');
      await host.sh("sed -i 's|file:/srv|http://127.0.0.1:8080|' /etc/apt/sources.list.d/skein.list");
      assert.match(await until('the web server', update), /^Get:\d+ http:.* Packages/m);
    });

    test('it has manual pages and completion, and none of the paths of Ganeti’s packages', async () => {
      assert.match(await host.sh('zcat /usr/share/man/man1/skein-instance.1.gz'), /\.SS skein instance add/);
      assert.match(await host.sh('zcat /usr/share/man/man8/skeind.8.gz'), /\\-\\-listen/);
      const provider = '/usr/share/terraform/plugins/*/*/*/*/linux_amd64/terraform-provider-skein';
      assert.match(await host.sh(`${provider} 2>&1 || true`), /this program is a plugin/);
      await host.sh('. /usr/share/bash-completion/completions/skein; complete -p skein');
      assert.doesNotMatch(await host.sh('dpkg --listfiles skein'), /bin\/(gnt-|hbal)|man.\/(gnt-|hbal)/);
      assert.match(await host.sh('/usr/lib/skein/ganeti/gnt-instance --help'), /gnt-instance/);
      const override = 'do "/etc/needrestart/conf.d/skein.conf"; print %{$nrconf{override_rc}}';
      assert.match(await host.sh(`perl -e '${override}'`), /\^skeind\)0$/);
    });

    test('a cluster and a guest need no edited file', async () => {
      await host.sh('skein cluster init prod');
      const guest = '-t file -s 1g -O os-image=/share/guest.img -B memory=128m';
      await host.sh(`skein instance add ${guest} web1`);
      await guestRuns();
    });

    test('a burn-in needs no recommended package', async () => {
      assert.match(await host.sh('skein cluster burnin -t file --disk-size 8m 2>&1'), /The burn-in passed/);
    });

    test('an upgrade replaces the agent, and keeps the keeper, the guest and the settings', async () => {
      await host.sh('echo SKEIN_REMOTE_COMMANDS=no >>/etc/skein/skeind.conf');
      const [keeper, agent, guest] = [await unit('MainPID'), await agentPid(), await guestRuns()];
      assert.equal(await host.sh('find /usr -newer /run/installed'), '', 'written under /usr at run time');
      assert.doesNotMatch(await install(), /old agent|has not answered/);
      assert.notEqual(String(JSON.parse(await host.sh('skein --json status')).pid), agent);
      await until('a new agent', async () => ![agent, ''].includes(await agentPid()));
      assert.equal(await guestRuns(), guest);
      assert.equal(await unit('MainPID'), keeper);
      assert.equal(await unit('ReloadResult'), 'success');
      await host.sh('grep -x SKEIN_REMOTE_COMMANDS=no /etc/skein/skeind.conf');
    });

    test('an upgrade fails if the new agent cannot start, and the guest outlives that', async () => {
      const guest = await guestRuns();
      await host.sh(`dpkg --unpack /share/${deb}; echo 'process.exit(1)' >/usr/lib/skein/dist/agent.mjs`);
      await assert.rejects(host.sh('apt-get install --yes --fix-broken'), /the new agent has not answered/);
      await host.sh(`dpkg --install /share/${deb}`);
      assert.equal(await guestRuns(), guest);
    });

    test('the guest is in the unit’s cgroup, and an OOM kill does not stop the unit', async () => {
      assert.match(await host.sh(`cat /proc/${await guestRuns()}/cgroup`), /^0::.*\/skeind\.service\/./m);
      assert.equal(await unit('OOMPolicy'), 'continue');
    });

    test('a restart runs go-down, and reads the configuration file', async () => {
      // This guest ignores the power button, for which go-down would wait two minutes.
      await host.sh('skein instance shutdown --timeout 0 web1');
      await host.sh(`echo 'SKEIND_OPTIONS="--listen 192.0.2.11:1820"' >>/etc/skein/skeind.conf`);
      await host.sh('systemctl restart skeind');
      await until('go-down among the jobs', () =>
        host.sh('skein job list | grep -iE "DOWN|DRAIN" | grep -v INSTANCE'),
      );
      assert.equal(await pids('^[^ ]*node [^ ]*agent.mjs.*--listen 192.0.2.11:1820'), await agentPid());
      await until('the guest to start', () => host.sh('skein instance start web1'));
      await guestRuns();
      await host.sh('skein instance shutdown --timeout 0 web1');
    });

    test('with a large host_shutdown_ms, systemd waits longer than the timeout of the unit', async () => {
      const drop_in = '/run/systemd/system/skeind.service.d';
      // The guest ignores the power button, so the stop takes twice as long as this timeout.
      const lines = [
        '[Service]',
        'TimeoutStopSec=10s',
        'ExecStop=',
        'ExecStop=/usr/bin/skein node go-down --shutdown-timeout 20s',
      ];
      await host.sh(`mkdir ${drop_in}; printf '%s\\n' '${lines.join("' '")}' >${drop_in}/short.conf`);
      await host.sh('skein cluster modify --ha host_shutdown_ms=30m; skein instance start web1');
      await guestRuns();
      await host.sh('systemctl daemon-reload; systemctl stop --no-block skeind');
      // A reload, as by the installation of any package, makes systemd forget that it has granted more time.
      await until('the stop to begin', () => host.sh('journalctl --unit skeind | grep "guests have 1320 s"'));
      await host.sh('systemctl daemon-reload; systemctl stop skeind');
      const journal = await host.sh('journalctl --unit skeind --lines 30');
      assert.equal(await unit('Result'), 'success', journal);
      await host.sh(`rm -r ${drop_in}; systemctl daemon-reload; systemctl start skeind`);
      await until('the guest to stop', () => host.sh('skein instance shutdown --timeout 0 web1'));
    });

    test('removing stops everything and keeps the data, which a new installation uses', async () => {
      await host.sh('apt-get remove --yes skein');
      assert.equal(await pids('^/usr/.*lib/skein'), '');
      await host.sh(
        'test ! -e /usr/lib/skein; test ! -e /var/cache/skein; ls /srv/skein/file-storage/web1/*',
      );
      await install();
      await until('the instance to be listed', () => host.sh('skein instance list web1'));
    });

    test('a bad option fails the unit instead of restarting it for ever', async () => {
      await host.sh(`echo 'SKEIND_OPTIONS="--listen nonsense"' >>/etc/skein/skeind.conf`);
      await host.sh('systemctl restart skeind || :');
      await until('the unit to fail', async () => (await unit('ActiveState')) === 'failed');
      assert.deepEqual([await unit('ExecMainStatus'), await unit('NRestarts')], ['2', '0']);
    });

    test('purging removes the configuration, but not state or disks', async () => {
      await host.sh('apt-get purge --yes skein');
      await host.sh('test ! -e /etc/skein/skeind.conf; ls /var/lib/skein/* /srv/skein/file-storage/web1/*');
    });
  });
