/**
 * The command lines that are run both on a host and from a workstation, to compare the results. Each
 * paragraph runs once in each way, so it must undo its changes. A line may have these forms:
 *
 *     @east LINE      It goes to one of two small clusters, `east` and `west`, which can be paired.
 *     ~ LINE          It prints measurements or counters, so numbers are not compared.
 *     LINE !! TEXT    It must fail with this text. All other lines must succeed.
 *     LINE => NAME    Later lines get its output as $NAME.
 */

const guest = '-s 16m --no-install --no-nics -B memory=128';

/** The objects that all paragraphs can use. */
export const fixtures = `
  cluster modify --require-authentication yes --enabled-hypervisors fake,kvm
  instance add -t sharedfile ${guest} -n n1 web
  instance startup web
  backup target add vault $DIR/vault --shared --encryption-key-file $DIR/key --key-saved
  backup create web
  backup config create vault
  network add --network 10.9.0.0/24 lan
  network connect --nic-parameters mode=routed,link=main lan
  project add shop --networks lan --backup-targets vault`;

/** Each of these lines is a paragraph of its own. */
export const readings = `
  list
  instance list
  instance list -o name,colour !! unknown instance field
  instance info ghost !! ghost
  instance list-parameters kvm
  ~ instance info web
  instance why web
  instance remove web !! in cluster lab
  ~ node list
  ~ node info n2
  ~ node list-storage n1
  node volumes n1
  job list
  job info 1
  job watch 1
  job why 1
  ~ cluster info
  cluster list-parameters
  ~ cluster capacity
  ~ cluster readiness !! before production
  ~ cluster balance
  cluster show-ispecs-cmd
  ~ cluster verify
  cluster acme status
  group list
  group show-ispecs-cmd default
  ~ alert list
  ~ repair status
  maintenance plan n2
  disk list
  ~ firewall status
  backup list
  backup info web
  backup config list vault
  os list
  os info
  ~ storage pools
  ~ storage pool list
  ~ storage pool info default-dir
  storage list
  storage info
  storage diagnose
  device list n1
  device pool list
  ~ status
  logs -n 1 n2
  audit --object web
  watch --seconds 1
  ~ top --once
  ~ ha status
  ha protect web
  ~ ha what-if n2
  ha history
  ~ raft status
  ~ htools hbal -L
  ~ htools hcheck -L
  ~ htools hinfo -L
  ~ htools hroller -L
  ~ htools hspace -L
  ~ export ganeti --text
  ~ export ganeti
  __complete instance`;

/**
 * These commands cannot succeed in a lab of fake guests, so the test checks that they reach the cluster and
 * are refused there.
 */
const refusals = `
  instance console --log web !! has no console
  maintenance status !! no maintenance
  backup config restore vault !! another cluster
  cluster acme disable !! not enabled
  node health n3 !! unavail
  instance verify-disks web !! web
  instance eject web !! CD-ROM
  instance enroll-certificates -f web !! no Secure Boot variables
  node powercycle -f ghost !! ghost
  node bmc set ghost ipmi://127.0.0.1 --user admin --password-file $DIR/key !! ghost
  node bmc remove n2 !! has no BMC
  node fence-test -f ghost !! ghost
  node confirm-off -f n2 --reason test !! n2
  node remove -f n1 !! web
  node modify-storage --allocatable no n1 file $DIR !! file
  node repair-storage n1 file $DIR !! file
  cluster acme enable --directory https://127.0.0.1:$PORT/ --domain 'no name' --agree-tos !! domain
  cluster acme renew !! ACME
  device list ghost !! ghost
  device pool add gpu n1:fffe:41:00.0 !! has no device
  device pool modify --add n1:fffe:41:00.0 ghost !! no device pool
  device pool info ghost !! ghost
  device pool remove ghost !! no device pool
  instance modify --device add:pool=ghost web !! no device pool
  instance add -t sharedfile ${guest} -n n1 --device pool=ghost ml !! no device pool
  backup browse ghost !! no backup
  backup extract ghost /disk0/file -o file !! no backup`;

/** A project's administrator runs these too. */
export const member_work = `
  image add --project shop base disk.img
  image list -o name,size
  image info ghost !! ghost
  firewall add --project shop ssh --allow 'in tcp 22'
  instance add --project shop -t sharedfile -s 16m --image base --no-cloud-init --net 0:network=lan,ip=10.9.0.9,firewall=ssh -B memory=128 app
  firewall modify ssh --allow 'in tcp 2222'
  firewall check 192.0.2.1 app tcp 22
  firewall list
  ~ firewall info ssh
  firewall counters app !! reports no filter
  firewall log app !! reports no filter
  tag add instance app blue
  tag list instance app
  tag search blue
  instance reboot app
  instance shutdown --force-multiple --tags blue
  tag remove instance app blue
  instance modify -B vcpus=2 app
  instance grow-disk app 0 16
  snapshot create app first
  snapshot list app
  snapshot info app first
  snapshot rollback -f app first
  snapshot remove -f app first
  instance reinstall -f app
  instance modify --disk add:size=16,name=spare app
  instance modify --disk 1:detach app
  ~ disk info spare
  disk move app 0 --pool default-shared-dir
  disk remove -f spare
  backup create app
  backup verify app
  backup restore -f app
  backup delete -f --all app
  instance clone --no-start app copy
  instance rename copy other
  instance remove -f other
  instance startup app
  instance remove app !! in cluster lab
  instance remove -f app
  firewall remove ssh
  image remove base

  instance import --project shop -t sharedfile --no-start app.ovf
  instance remove -f app
  image list`;

const changes = `
  import proxmox ghost.vma !! does not exist, and is not the name
  import vmware ghost.vmx !! does not exist, and is not the name
  import libvirt app.xml --list
  ~ import libvirt app.xml --confirm-stopped --temp-dir . -t sharedfile -n n2
  instance remove -f app

  storage pool add fast --dir $DIR/absent !! does not exist
  storage pool modify ghost --all-nodes !! no storage pool
  storage pool mark -f ghost n1 !! storage pool
  storage pool drain ghost !! no storage pool
  storage pool remove ghost !! no storage pool

  image add -n n1 base $DIR/disk.img
  ~ image info base
  image available
  launch base web !! already exists
  instance launch debian/1 web !! no image has the name
  image remove base

  ~ instance migrate -f -n n2 web
  instance failover -f -n n1 web

  instance add -t file ${guest} -n n1 --no-start db
  instance move -f -n n2 db
  instance activate-disks db
  instance deactivate-disks db
  instance recreate-disks db !! no missing disks
  backup export -f -n n1 db
  instance remove -f db
  backup import -n n1 db
  backup remove db
  instance remove -f db

  instance add -t mirror ${guest} -n n1:n2 --no-start db
  instance replace-disks -n n3 db
  instance remove -f db

  instance batch-create $DIR/instances.json
  instance remove -f batch

  node add n4 => TOKEN
  node revoke-token $TOKEN

  node modify --drained yes n3
  node undrain n3
  node drain -f n3
  node undrain n3
  node evacuate -f n3
  node migrate -f n3
  node rename n3 third
  node rename third n3

  node modify --node-parameters oob_program=$OOB n3
  node power status n3
  node modify --node-parameters oob_program=default n3

  group add rack
  group modify --alloc-policy last_resort rack
  group rename rack room
  group assign-nodes room n3
  ~ group info room
  instance change-group --dry-run --to room web
  group assign-nodes default n3
  group remove room

  filter add --action PAUSE --predicates '[["jobid", [">", "id", "watermark"]]]' => RULE
  tag add --submit cluster held => JOB
  job change-priority --priority high $JOB
  job cancel $JOB
  job archive $JOB
  filter modify --priority 5 $RULE
  ~ filter info $RULE
  filter replace --action CONTINUE $RULE
  ~ filter list
  filter delete $RULE
  job autoarchive 1d

  cluster modify -B vcpus=2
  cluster modify -B vcpus=1
  cluster rename -f other
  cluster rename -f lab
  cluster upgrade
  cluster queue drain
  cluster queue info
  cluster queue undrain
  cluster deactivate-master-ip
  cluster activate-master-ip
  cluster redist-conf
  os modify -f --hidden no debootstrap

  realm add corp --issuer https://127.0.0.1:$PORT --client-id skein
  realm modify corp --valid-for 300
  realm grant corp admins admin
  realm list
  realm info corp
  realm test corp !! 127.0.0.1
  realm revoke corp admins
  realm remove corp

  user add alice read-only
  user modify alice operator
  user passwd alice
  user totp --disable alice
  user list
  user info alice
  project add team
  project modify team --quota vcpus=8
  project grant team user:alice viewer
  project assign --dry-run team web
  project list
  ~ project info team
  project revoke team user:alice
  project remove team
  user remove alice

  token add probe read-only => TOKEN
  token list
  token info probe
  token remove probe

  @east alert target add chat --webhook http://127.0.0.1:$PORT/ --min-severity critical
  @east alert target modify chat --format teams
  @east alert target list
  @east alert target info chat
  @east alert test chat
  @east alert target remove chat

  repair suspend node n3
  repair resume node n3
  ha disarm -f --for 5m
  ha arm
  ha resume-failover -f

  maintenance run -f --dry-run n3
  maintenance pause !! maintenance
  maintenance resume !! maintenance

  network add --network 10.8.0.0/24 back
  network modify --add-reserved-ips 10.8.0.5 back
  network rename back dmz
  network connect --nic-parameters mode=routed,link=main dmz
  network add-tags dmz blue
  network list-tags dmz
  network remove-tags dmz blue
  network list
  network info dmz
  network disconnect dmz
  network remove dmz

  backup target add spare $DIR/spare-$WAY --node n2
  backup target modify spare --compress
  backup target take-over -f spare
  backup target list
  backup target info spare
  backup target remove spare

  backup config create vault
  backup config enable vault
  backup config disable vault
  backup prune web --target vault --keep-last 5

  backup schedule add nightly --target vault --at 02:30 --tags none
  backup schedule modify nightly --keep-weekly 8
  backup schedule pause nightly
  backup schedule list
  backup schedule info nightly
  backup schedule resume nightly
  backup schedule run nightly
  backup schedule remove nightly

  ~ support-bundle $DIR/bundle-$WAY

  @east site add west-$WAY => TOKEN
  @west site join east-$WAY $TOKEN
  @east site modify west-$WAY --bandwidth 80
  @east site list
  @east site info west-$WAY
  @east instance add -t sharedfile ${guest} --tags copied db-$WAY
  @east replication add --to west-$WAY --tags none --every 1h
  @east replication pause west-$WAY
  @east replication resume west-$WAY
  @east replication pause west-$WAY
  @east replication modify west-$WAY --tags copied
  @east replication list
  @east replication info west-$WAY
  @east ~ replication run db-$WAY
  @east ~ site status
  @west site compare east-$WAY
  @west site rehearse --dry-run east-$WAY
  @east site switch --dry-run west-$WAY
  @west site promote -f east-$WAY ghost !! not replicated
  @east site release -f west-$WAY ghost !! not replicated
  @east replication remove west-$WAY
  @east site remove -f west-$WAY
  @west instance remove -f db-$WAY
  @west site remove -f east-$WAY
  @east instance remove -f db-$WAY

  ~ raft transfer n2
  ~ raft transfer n1`;

/**
 * The commands that work the same way on a host and on a workstation, with the reason. A group name stands
 * for all of its commands.
 */
export const same_everywhere: Readonly<Record<string, string>> = {
  completion: 'It uses no cluster.',
  'htools hail': 'It uses no cluster.',
  inventory: 'It always uses the remote API.',
  lab: 'It manages a test cluster on the machine where it runs.',
  remote: "It manages the workstation's own settings.",
  sim: 'It runs a simulator on the machine where it runs.',
};

export interface Step {
  readonly line: string;
  readonly cluster: string;
  readonly measures: boolean;
  readonly failure: string | undefined;
  readonly variable: string | undefined;
}

function stepOf(text: string): Step {
  const [, cluster = 'main', measures, line = '', failure, variable] =
    /^(?:@(\w+) )?(~ )?(.*?)(?: !! (.*)| => (\w+))?$/.exec(text.trim())!;
  return { line, cluster, measures: measures !== undefined, failure, variable };
}

export const stepsOf = (text: string): Step[] => text.trim().split(/\n+/).map(stepOf);

/** @param commands The full name of every command, such as `instance list`. */
export function paragraphs(commands: readonly string[]): readonly (readonly Step[])[] {
  const field_lists = commands.filter((words) => words.endsWith(' list-fields'));
  return [
    ...[readings, ...field_lists, refusals].flatMap(stepsOf).map((step) => [step]),
    ...[member_work, changes].flatMap((text) => text.split('\n\n')).map(stepsOf),
  ];
}
