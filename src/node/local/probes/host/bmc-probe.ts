/**
 * Asks this host's BMC for its identity and its sensors, through another host if there is one. A wrong or
 * unusable BMC is then found before a failover needs it.
 */
import { levelHas } from '../../../../config/levels.ts';
import type { Node } from '../../../../config/model.ts';
import { bmcUrl } from '../../../../config/nodes/bmc.ts';
import { sameData } from '../../../../config/store/canonical.ts';
import { type Sensor, troubleOf } from '../../../../drivers/power/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { clusterOf, needNode } from '../../../../ops/opcodes/common/lookup.ts';
import { within } from '../../../../runtime/within.ts';
import { wrongBmc } from '../../power/bmc-identity.ts';
import type { Inspected } from '../../power/requests.ts';
import { requestVia, throughAnyHost } from '../../power/routes.ts';
import type { ProbeFactory } from '../probe.ts';

const every_ms = 60_000;
/** Some BMCs need more than a minute for their sensors. */
const sensors_timeout_ms = 180_000;
/** A reading that takes longer goes on in the background, so that the probe does not count as hung. */
const wait_ms = 30_000;
/** Repeated logins with a wrong password would lock the account. */
const after_refusal_ms = 15 * 60_000;
/** The other sensors are counted, because one fault can show in dozens of them. */
const max_sensors = 8;

const sensorId = ({ name }: Sensor): string => `sensor/${name}`;

function sensorProblems({ name: node_name }: Node, sensors: readonly Sensor[]): readonly HostProblem[] {
  const failing = ['CRITICAL', 'WARNING'].flatMap((wanted) =>
    sensors.filter(({ state }) => state === wanted),
  );
  const problem = (id: string, { state }: Sensor, text: string): HostProblem => ({
    id,
    kind: 'hardware-failing',
    severity: state === 'CRITICAL' ? 'critical' : 'warning',
    text,
    remedy: `Run "skein node health ${node_name}", and drain the node before you repair it.`,
  });
  const [next, ...more] = failing.slice(max_sensors);
  return [
    ...failing.slice(0, max_sensors).map((sensor) => {
      const { name, state, detail } = sensor;
      return problem(
        sensorId(sensor),
        sensor,
        `has the status ${state} for "${name}"${detail && ` (${detail})`}`,
      );
    }),
    ...(next
      ? [problem('sensors', next, `has further sensors that are not healthy: ${more.length + 1}`)]
      : []),
  ];
}

function problemsOf(node: Node, url: string, { verdict, sensors }: Inspected): readonly HostProblem[] {
  const wrong = wrongBmc(node.name, verdict);
  if (wrong === null) return sensorProblems(node, sensors);
  const text = `has the wrong BMC ${url}, which Skein does not use: ${wrong.text}`;
  return [
    {
      id: 'bmc/wrong',
      kind: 'bmc-unusable',
      severity: 'critical',
      text,
      remedy: `To repair this, ${wrong.remedy}.`,
    },
  ];
}

const unusable = ({ name }: Node, id: string, text: string): HostProblem => ({
  id: `bmc/${id}`,
  kind: 'bmc-unusable',
  severity: 'warning',
  text,
  remedy: `Check the BMC and its network. If its address, password or certificate has changed, run "skein node bmc set ${name}".`,
});

export const createBmcProbe: ProbeFactory = (world) => {
  const { env, state, node_uuid } = world;
  const { facts } = world.measures;
  if (facts === undefined || world.drivers.power.bmc === undefined) return null;
  const serials = facts.serials();
  let tested: Node['bmc'];
  let found: readonly HostProblem[] = [];
  let reading: Promise<void> | null = null;
  let not_before_ms = 0;

  async function read(node: Node, program: string): Promise<readonly HostProblem[]> {
    // A part that was failing has not been repaired just because it cannot be read now.
    const known = found.filter(({ kind }) => kind === 'hardware-failing');
    const params = { node: node_uuid, program, timeout_ms: sensors_timeout_ms };
    try {
      const { value } = await throughAnyHost(world, node_uuid, (via) =>
        requestVia(world, via, 'inspect', params, sensors_timeout_ms),
      );
      const problems = problemsOf(node, program, value);
      const unread = value.sensors.find(({ is_unread }) => is_unread);
      const unknown = value.sensors.filter(({ state }) => state === 'UNKNOWN').map(sensorId);
      const kept = known
        .filter(({ id }) => unread !== undefined || unknown.includes(id))
        .filter(({ id }) => !problems.some((problem) => problem.id === id));
      if (unread === undefined) return [...problems, ...kept];
      const text = `cannot read "${unread.name}" from its BMC ${program}: ${unread.detail}`;
      return [...problems, ...kept, unusable(node, 'sensors', text)];
    } catch (error) {
      if (troubleOf(error) === 'login' && sameData(tested ?? null, node.bmc ?? null))
        not_before_ms = env.now_ms() + after_refusal_ms;
      return [
        ...known,
        unusable(node, 'failing', `cannot use its BMC ${program}: ${(error as Error).message}`),
      ];
    }
  }

  const hasChanged = (): boolean => !sameData(tested ?? null, state.get('nodes', node_uuid)?.bmc ?? null);

  function startReading(node: Node): Promise<void> | null {
    if (node.bmc === undefined) return null;
    const own: Promise<void> = read(node, bmcUrl(node.bmc)).then((problems) => {
      if (reading !== own) return;
      found = problems;
      reading = null;
    });
    return own;
  }

  return {
    name: 'BMC checks',
    every_ms,
    while_failing_ms: every_ms,
    isOutdated: hasChanged,
    async run(is_requested) {
      const is_current = levelHas(clusterOf(state).feature_level, 'the identity of a BMC');
      if (is_current && !sameData(needNode(state, node_uuid).serials ?? [], serials))
        // The next run repeats a proposal that has failed.
        await world
          .propose({ type: 'node-serials', time: env.wall_s(), uuid: node_uuid, serials })
          .catch(() => null);
      const node = needNode(state, node_uuid);
      if (hasChanged()) {
        tested = node.bmc;
        found = [];
        reading = null;
        not_before_ms = 0;
      }
      if (is_requested || env.now_ms() >= not_before_ms) reading ??= startReading(node);
      if (reading !== null) await within(env.after, reading, wait_ms, 'reading the BMC').catch(() => null);
      // A leader with release 0.3.0 does not know the other kinds.
      return is_current ? found : found.map((problem) => ({ ...problem, kind: 'host-changed' }));
    },
  };
};
