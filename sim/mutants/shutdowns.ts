/** Mutants of the rules for planned shutdowns, and for the protection of guests afterwards. */
import type { Mutant } from './mutant.ts';

export const shutdown_mutants: readonly Mutant[] = [
  {
    name: 'shutdown-outlasts-the-boot',
    danger: 'A host that dies soon after a clean reboot keeps its guests down.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/config/nodes/apply-node.ts',
        find: 'is_back ? endShutdown(',
        replace: 'false ? endShutdown(',
      },
      {
        file: 'src/node/start/node-services.ts',
        find: '    recordReturn();\n',
        replace: '',
      },
    ],
  },
  {
    name: 'cancel-ends-the-shutdown',
    danger: 'Canceling the job of a host that is being switched off gets its guests killed.',
    simulator: 'scenarios',
    scenario: 'shutdown-job-is-canceled',
    edits: [
      {
        file: 'src/node/cluster/shutdown/host-shutdown.ts',
        find: ' && service_requests.size === 0',
        replace: '',
      },
    ],
  },
  {
    name: 'only-the-job-stops-guests',
    danger: 'Without a quorum, guests are killed with their host and never get their power button.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/node/cluster/shutdown/stop-guests.ts',
        find: 'void stop(guest);',
        replace: 'asked.add(keyOf(guest));',
      },
    ],
  },
  {
    name: 'shutdown-disarms-nobody',
    danger: 'Planned shutdowns that end the quorum pause the guests of all other hosts.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/cluster/ha/ha-loop.ts',
        find: 'disarm: nodesToDisarm(seen, granter.live())',
        replace: 'disarm: []',
      },
    ],
  },
  {
    name: 'shutdown-disarms-a-dead-host',
    danger: 'A dead host is recorded as disarmed, so its guests never fail over.',
    simulator: 'scenarios',
    scenario: 'shutdown-ends-quorum-beside-dead-host',
    edits: [
      {
        file: 'src/node/cluster/ha/quorum-ending.ts',
        find: '.filter((node) => isReachable(view, node) && !isLost(node))',
        replace: '',
      },
    ],
  },
  {
    name: 'horizon-of-a-host-disarmed-for-a-shutdown',
    danger: 'The guest of a host that was disarmed for a shutdown fails over while it still runs there.',
    simulator: 'scenarios',
    scenario: 'shutdown-disarmed-host-missing',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'if (node.disarmed !== undefined) return null;',
        replace: "if (node.disarmed?.startsWith('shutdown-') === false) return null;",
      },
    ],
  },
  {
    name: 'shutdown-never-rearms',
    danger: 'Hosts stay disarmed after the quorum has returned.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/cluster/ha/ha-loop.ts',
        find: '    await rearmWithQuorum(cluster);\n',
        replace: '',
      },
    ],
  },
  {
    name: 'host-leaves-before-others-are-ready',
    danger: 'The quorum ends before the other hosts have disarmed and given up their replicas.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/cluster/shutdown/host-shutdown.ts',
        find: '  await awaitIndependence(deps, tell);\n',
        replace: '',
      },
    ],
  },
  {
    name: 'mirror-ignores-leaving-secondary',
    danger: 'A mirrored guest stalls when its secondary is switched off, for good if that ends the quorum.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: 'view.secondary_leaves === true',
        replace: 'false',
      },
    ],
  },
  {
    name: 'drbd-ignores-leaving-secondary',
    danger: 'A guest on DRBD freezes when its secondary is switched off together with the quorum.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/local/drbd/decide.ts',
        find: 'view.peer_leaves &&',
        replace: 'false &&',
      },
    ],
  },
  {
    name: 'secondary-waits-for-no-guest',
    danger: 'A shutdown of the cluster gives up replicas, so guests can return on only one host.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/cluster/shutdown/host-shutdown.ts',
        find: 'await awaitGuestsElsewhere(',
        replace: 'void (',
      },
    ],
  },
  {
    name: 'shutdown-in-any-order',
    danger: 'A database is shut down before the guests that use it.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/node/cluster/shutdown/other-hosts.ts',
        find: 'if (priorities.length < 2) return waiting;',
        replace: 'return waiting;',
      },
    ],
  },
  {
    name: 'shutdown-resumes-paused-guests',
    danger: 'A guest that may be running elsewhere is resumed, so that it can shut down.',
    simulator: 'scenarios',
    scenario: 'shutdown-without-quorum-resumes-nothing',
    edits: [
      {
        file: 'src/node/cluster/shutdown/stop-guests.ts',
        find: '    const is_late =',
        replace:
          '    for (const { name, hypervisor } of paused) await world.drivers.hypervisors.get(hypervisor)?.resume(name).catch(() => 0);\n    const is_late =',
      },
    ],
  },
  {
    name: 'guest-moves-to-a-host-that-shuts-down',
    danger: 'A guest is migrated to a host that is about to be switched off.',
    simulator: 'shutdowns',
    edits: [
      {
        file: 'src/config/instances/apply-instance.ts',
        find: '|| node.returns === undefined) return;',
        replace: '|| true) return;',
      },
      {
        file: 'src/config/nodes/apply-shutdown.ts',
        find: '!is_target && ',
        replace: '',
      },
    ],
  },
  {
    name: 'confirmed-off-host-is-awaited',
    danger:
      'The guests of a host that does not return from a shutdown stay down, although it is confirmed to be off.',
    simulator: 'scenarios',
    scenario: 'shutdown-then-host-missing',
    edits: [
      {
        file: 'src/config/ha/planned-shutdown.ts',
        find: 'node.word.boot === node.boot) return false;',
        replace: 'false) return false;',
      },
    ],
  },
  {
    name: 'shutdowns-count-as-mass-failure',
    danger: 'Planned shutdowns hold back the failover of a host that has died.',
    simulator: 'scenarios',
    scenario: 'shutdown-is-no-mass-failure',
    edits: [
      {
        file: 'src/node/cluster/ha/observe.ts',
        find: '!isPlannedDown(node)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'failover-waits-for-an-old-delay',
    danger: 'A guest that crashed before its host died stays down for up to five minutes.',
    simulator: 'scenarios',
    scenario: 'host-dies-during-repair-delay',
    edits: [
      {
        file: 'src/node/cluster/ha/repair/attempts.ts',
        find: '(attempt.nodes ?? nodes) === nodes',
        replace: 'true',
      },
    ],
  },
];
