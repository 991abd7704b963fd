/**
 * What the tutorial asks of its reader: three hosts with systemd and a bridge, a DHCP server, and a checkout.
 * Their network has no way out. Debian's packages are therefore installed beforehand, npm uses this machine's
 * cache, and a server on the switch has the name and the layout of Debian's image server.
 */
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startNetwork } from '../acceptance/hosts.ts';
import { checkout } from '../support/apt-repository.ts';
import { bootableCloudImage } from '../support/cloud-image.ts';
import { debianRoot } from '../support/systemd-container.ts';
import { type Switch, SystemdHost } from '../support/systemd-hosts.ts';

const image_host = 'cloud.debian.org';
const sh = (cwd: string, script: string, ...args: string[]): string =>
  execFileSync('sh', ['-ec', script, 'sh', ...args], {
    cwd,
    encoding: 'utf8',
    stdio: 'pipe',
    timeout: 300_000,
  }).trim();

function hostRoot(): Promise<string> {
  const control = readFileSync(join(checkout, 'scripts/package/debian/control'), 'utf8');
  const depends = /^Depends: (.*)/m
    .exec(control)![1]!
    .split(', ')
    .map((each) => each.split(' ')[0]!);
  const recommended = ['attr', 'ca-certificates', 'dbus', 'ethtool', 'genisoimage', 'age', 'zstd'];
  return debianRoot('bookworm', [
    ...depends,
    ...recommended,
    'git',
    'gcc',
    'libc6-dev',
    'openssh-server',
    'expect',
  ]);
}

const fill_share = `chmod 755 .
git -C "$1" ls-files -z --cached --others --exclude-standard | tar -C "$1" --null -T - --ignore-failed-read -cf checkout.tar
cache=$(npm config get cache)/_cacache
cp -al "$cache" . || cp -a "$cache" .
cp "$3" node
cp -RL "$(dirname "$(realpath "$(command -v npm)")")/.." npm
ssh-keygen -q -t ed25519 -N '' -f hosts-key
openssl req -x509 -newkey rsa:2048 -nodes -keyout server.key -out server.crt -subj /CN=${image_host} -addext subjectAltName=DNS:${image_host}
mkdir -p images/cloud/trixie/latest
cd images/cloud/trixie/latest
ln -s "$2" debian-13-generic-amd64.qcow2
sha512sum *.qcow2 >SHA512SUMS`;

const file_server = `const fs = require('node:fs');
require('node:https').createServer({ key: fs.readFileSync('server.key'), cert: fs.readFileSync('server.crt') }, ({ url }, response) => {
  if (!url.startsWith('/images/') || !fs.existsSync('.' + url)) return response.writeHead(404).end();
  fs.createReadStream('.' + url).pipe(response.writeHead(200, { 'content-length': fs.statSync('.' + url).size }));
}).listen(443, '192.0.2.1');`;

function startServers(share: string, lan: Switch, cleanup: AsyncDisposableStack): void {
  const dhcp = [
    'dnsmasq',
    '--no-daemon',
    '--conf-file=/dev/null',
    '--no-resolv',
    '--no-hosts',
    '--leasefile-ro',
  ];
  for (const argv of [
    [...dhcp, '--dhcp-range=192.0.2.50,192.0.2.99', '--dhcp-sequential-ip', '--no-ping'],
    [process.execPath, '--eval', file_server],
  ]) {
    const inside = ['--target', String(lan.pid), '--net', 'setpriv', '--pdeathsig', 'KILL', ...argv];
    const server = spawn('nsenter', inside, { cwd: share, stdio: 'ignore' });
    cleanup.defer(() => void server.kill());
  }
}

// The hosts' key has an unusual name, so that the reader has no key of their own for the guest.
const prepare_host = `rm /etc/apt/sources.list
printf '%s\\n' '127.0.0.1 localhost' '192.0.2.1 ${image_host}' '192.0.2.11 host1' '192.0.2.12 host2' '192.0.2.13 host3' >/etc/hosts
echo 'nameserver 192.0.2.1' >/etc/resolv.conf
cat /share/server.crt >>/etc/ssl/certs/ca-certificates.crt
# The containers have no KVM, which "cluster verify" would report.
mkdir /etc/systemd/system/skeind.service.d
printf '%s\\n' [Service] Environment=SKEIN_ALLOW_EMULATION=yes >/etc/systemd/system/skeind.service.d/emulation.conf
install -D -m 600 /share/hosts-key.pub /root/.ssh/authorized_keys
printf '%s\\n' 'Host host?' 'IdentityFile /share/hosts-key' >/root/.ssh/config`;

const prepare_checkout = `mkdir -p /root/skein /root/.npm/_cacache
tar -C /root/skein -xf /share/checkout.tar
ln -s /share/node /usr/bin/node
ln -s /share/npm/bin/npm-cli.js /usr/bin/npm
printf '%s\\n' offline=true audit=false progress=false update-notifier=false >/root/.npmrc
# With an address for each package, npm needs no index of the registry, and finds the package by its checksum.
sed -i 's|"integrity":|"resolved": "https://cache.invalid/package.tgz", &|' /root/skein/package-lock.json
ln -s /share/_cacache/content-v2 /share/_cacache/index-v5 /root/.npm/_cacache/`;

/**
 * A script for expect that runs a command on a terminal, accepts what it proposes, and leaves a guest's
 * shell.
 */
const reader = String.raw`set timeout -1
set stty_init "columns 80 rows 24"
spawn -noecho bash -c [lindex $argv 0]
expect {
  -re {(\]: |\[Y/n\] )$} { send "\r"; exp_continue }
  -re {\(yes/no[^)]*\)\? $} { send "yes\r"; exp_continue }
  -re {debian@web1:~\$ $} { send "echo login >>logins; sync; wc -l logins; exit\r"; exp_continue }
  eof
}
set result [wait]
exit [expr {[llength $result] > 4 ? 1 : [lindex $result 3]}]`;

/** Boots the hosts, which do not have Skein yet. The checkout is in /root/skein on the first. */
export async function startSite(cleanup: AsyncDisposableStack): Promise<readonly SystemdHost[]> {
  const [root, image] = await Promise.all([hostRoot(), bootableCloudImage()]);
  const share = mkdtempSync(join(tmpdir(), 'skein-tutorial-'));
  cleanup.defer(() => rmSync(share, { recursive: true, force: true }));
  sh(share, fill_share, checkout, image, process.execPath);
  writeFileSync(join(share, 'reader.exp'), reader);
  const lan = await startNetwork(cleanup);
  startServers(share, lan, cleanup);
  const hosts = [1, 2, 3].map((number) => {
    const host = new SystemdHost(`192.0.2.1${number}`, { name: `host${number}`, root, share, switch: lan });
    return cleanup.adopt(host, () => host.remove());
  });
  for (const host of hosts) {
    await host.boot();
    await host.sh(prepare_host);
  }
  await hosts[0]!.sh(prepare_checkout);
  return hosts;
}
