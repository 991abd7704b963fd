/**
 * Mutants (deliberate bugs) in the layers above consensus: leases, the assignment of instances to nodes, and
 * jobs. The cluster simulator and its scenarios must detect each of them.
 */
import type { Mutant } from './mutant.ts';

export const agent_mutants: readonly Mutant[] = [
  {
    name: 'stands-for-now-counts-as-paused',
    danger:
      'A guest that stands still for the end of a migration goes on when its host has a lease again, although it was started elsewhere.',
    simulator: 'scenarios',
    scenario: 'source-cut-off-while-it-stands',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'if (!stands) await limited(deps.hold(',
        replace: 'if (!may_stop) await limited(deps.hold(',
      },
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'if (stands) await limited(deps.setPaused(',
        replace: 'if (may_stop) await limited(deps.setPaused(',
      },
    ],
  },
  {
    name: 'idle-links-stay-open',
    danger: 'Links on demand pile up until the cluster is a full mesh again.',
    simulator: 'scenarios',
    scenario: 'links-on-demand',
    edits: [
      {
        file: 'src/mesh/link-session.ts',
        find: 'if (this.#busy) this.#used_ms = now_ms;',
        replace: 'this.#used_ms = now_ms;',
      },
    ],
  },
  {
    name: 'apply-barrier-skipped',
    danger: 'A new leader takes up its duties on a state that lacks what its predecessors committed.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/consensus/replica/role-view.ts',
        find: "established: role === 'leader' && applied_term === term",
        replace: "established: role === 'leader' && applied_term >= 0",
      },
    ],
  },
  {
    name: 'new-leader-does-not-wait',
    danger: 'A new leader takes nodes for lost that its predecessor has granted leases to.',
    simulator: 'scenarios',
    scenario: 'host-and-leader-lost',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'Math.max(heard?.heard_at_ms ?? view.leader_since_ms, view.leader_since_ms)',
        replace: 'heard?.heard_at_ms ?? 0',
      },
    ],
  },
  {
    name: 'power-proof-outlives-its-boot',
    danger: 'A host that was switched on again and is only cut off is taken for switched off still.',
    simulator: 'scenarios',
    scenario: 'power-of-an-earlier-boot',
    edits: [
      {
        file: 'src/node/cluster/ha/power/power-watch.ts',
        find: 'asked = next;',
        replace: 'asked = new Map([...asked, ...next]);',
      },
      {
        file: 'src/node/cluster/ha/power/power-watch.ts',
        find: 'known?.node.boot === node.boot && known.node.program === node.program',
        replace: 'known !== undefined',
      },
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'proof.boot >= (boot ?? node.boot) && ',
        replace: '',
      },
    ],
  },
  {
    name: 'power-off-in-a-storm',
    danger: 'A switch is cut, and every host behind it is switched off, with all that runs there.',
    simulator: 'scenarios',
    scenario: 'cut-switch-switches-nobody-off',
    edits: [
      {
        file: 'src/node/cluster/ha/power/power-off.ts',
        find: "if (world.cluster.ha.power_off !== 'yes' || world.memory?.storm.on !== false) return [];",
        replace: "if (world.cluster.ha.power_off !== 'yes') return [];",
      },
      {
        file: 'src/node/cluster/ha/power/power-off.ts',
        find: 'if (unproven.length > stormThreshold(counted.length)) return [];',
        replace: 'if (unproven.length > counted.length) return [];',
      },
      // The planner holds repairs back during a mass failure too.
      {
        file: 'src/node/cluster/ha/power/power-off.ts',
        find: 'hindranceOf(subjectOf(world, one)!, restartElsewhere()) === null',
        replace: 'one.name',
      },
    ],
  },
  {
    name: 'power-off-counts-without-status',
    danger: 'A host whose board said yes and did nothing runs on, and what it runs is started elsewhere.',
    simulator: 'scenarios',
    scenario: 'board-says-yes-and-does-nothing',
    edits: [
      {
        file: 'src/node/cluster/ha/power/power-watch.ts',
        find: 'one.next_at_ms = 0;\n    },',
        replace:
          "one.next_at_ms = 0;\n      one.proof = { boot: one.node.boot, text: 'it was switched off' };\n    },",
      },
    ],
  },
  {
    name: 'word-counts-at-once',
    danger: 'A wrong word on a host that is only cut off for a moment has its guests run twice.',
    simulator: 'scenarios',
    scenario: 'vouched-off-by-mistake',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'if (silent_ms < waitFor(view, node)) return null;',
        replace: 'if (silent_ms < view.ha.lease_ms) return null;',
      },
    ],
  },
  {
    name: 'word-outlives-its-host',
    danger: 'A host that was said to be off and is heard again is taken for off when it is next cut off.',
    simulator: 'scenarios',
    scenario: 'vouched-off-by-mistake',
    edits: [
      {
        file: 'src/node/cluster/ha/node-duties.ts',
        find: 'if (word === undefined || word.boot !== heard.boot) return;',
        replace: 'if (word !== undefined) return;\n    if (word === undefined) return;',
      },
    ],
  },
  {
    name: 'horizon-of-a-disarmed-node',
    danger: 'A host that did not hear that it is armed again runs on, and its guests are started elsewhere.',
    simulator: 'scenarios',
    scenario: 'disarmed-for-work',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'if (node.disarmed !== undefined) return null;',
        replace: '',
      },
    ],
  },
  {
    name: 'horizon-too-short',
    danger:
      'A guest is started elsewhere while its node’s lease and its keeper’s deadline are still running.',
    simulator: 'scenarios',
    scenario: 'agent-frozen-past-failover',
    edits: [
      {
        file: 'src/config/ha/failover-timeout.ts',
        find: 'return Math.ceil(own_ms * (1 + 2 * ha.drift) + ha.margin_ms);',
        replace: 'return Math.ceil((own_ms * (1 + 2 * ha.drift)) / 4);',
      },
    ],
  },
  {
    name: 'epoch-not-raised',
    danger: 'The guest of the former owner, or of a former boot, cannot be told from the new one.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/config/instances/apply-instance.ts',
        find: 'return Math.max(owner.epoch, last_epoch ?? 0) + 1;',
        replace: 'return Math.max(owner.epoch, last_epoch ?? 0);',
      },
    ],
  },
  {
    name: 'guest-goes-on-while-migrating',
    danger: 'A guest whose state was sent goes on where it was, and its copy gets the instance.',
    simulator: 'scenarios',
    scenario: 'agent-restarts-while-the-switch-commits',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: '    if (isMigrating(guest)) return;\n',
        replace: '',
      },
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: ' || !ours(guest) || isMigrating(guest)',
        replace: ' || !ours(guest)',
      },
    ],
  },
  {
    name: 'epoch-of-a-copy-named-twice',
    danger:
      'A copy that was given up is taken for the guest of a later owner, with memory that is older than the disks.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/config/instances/apply-instance.ts',
        find: 'return Math.max(owner.epoch, last_epoch ?? 0) + 1;',
        replace: 'return owner.epoch + 1;',
      },
    ],
  },
  {
    name: 'owner-changed-before-all-is-sent',
    danger: 'The guest is ended as superseded while its state is still on its way.',
    simulator: 'scenarios',
    scenario: 'agent-restarts-while-the-switch-commits',
    edits: [
      {
        file: 'src/ops/opcodes/move/instance-migrate.ts',
        find: "  const received = await ctx.step(\n    'receive',",
        replace:
          "  await ctx.commit('early', [{ type: 'instance-owner', time: ctx.wall(), uuid, if_epoch: owner.epoch, node: target.uuid, boot: target.boot, evidence: { kind: 'migrated', text: 'early' } }]);\n  const received = await ctx.step(\n    'receive',",
      },
    ],
  },
  {
    name: 'memory-thrown-away',
    danger: 'The process that still has part of the memory of a guest is ended as one that nobody needs.',
    simulator: 'scenarios',
    scenario: 'postcopy',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: '!isAwaited(guest) && !isNeeded(guest)',
        replace: '!isAwaited(guest)',
      },
    ],
  },
  {
    name: 'torn-guest-runs-on',
    danger: 'A guest is said to be well, and waits for ever for memory that was lost with its former host.',
    simulator: 'scenarios',
    scenario: 'postcopy-source-lost',
    edits: [
      {
        file: 'src/ops/opcodes/move/fetch-memory.ts',
        find: 'if (why === null || asked.value?.whole === true) return;',
        replace: 'if (asked.failure === null) return;',
      },
    ],
  },
  {
    name: 'keeper-does-not-fence',
    danger: 'A guest runs on where its agent is dead or stands still, while another host starts it.',
    simulator: 'scenarios',
    scenario: 'agent-frozen-past-failover',
    edits: [
      {
        file: 'src/keeper/fence-action.ts',
        find: 'const expired = now_ms >= fence_at_ms;',
        replace: 'const expired = now_ms < 0;',
      },
    ],
  },
  {
    name: 'hung-agent-takes-its-guests-along',
    danger: 'Guests of a host that is well are ended, since nobody renews its lease while its agent hangs.',
    simulator: 'scenarios',
    scenario: 'agent-hangs-its-guest-runs-on',
    edits: [
      {
        file: 'src/keeper/fence-action.ts',
        find: '? hung_ms : agent_timeout_ms',
        replace: '? agent_timeout_ms : agent_timeout_ms',
      },
    ],
  },
  {
    name: 'ending-agent-takes-its-guests-along',
    danger:
      'An agent that ends again and again is started so late that guests of a host that is well are paused.',
    simulator: 'scenarios',
    scenario: 'agent-ends-again-and-again',
    edits: [
      {
        file: 'src/runtime/restart-policy.ts',
        find: 'Math.min(usual_ms, max_guarded_delay_ms)',
        replace: 'usual_ms',
      },
    ],
  },
  {
    name: 'lost-boot-is-not-over',
    danger: 'A rebooted node keeps an epoch whose guests died with the boot, and nobody starts them.',
    simulator: 'scenarios',
    scenario: 'higher-boot',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'if (seen_boot > of_boot) {',
        replace: 'if (seen_boot > of_boot + 1_000_000) {',
      },
    ],
  },
  {
    name: 'superseded-guest-left-running',
    danger: 'A guest runs on a node that the configuration has given to another.',
    simulator: 'scenarios',
    scenario: 'agent-restarts-while-the-switch-commits',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'if (!ours(guest)) return end(one,',
        replace: 'if (guest.epoch < 0) return end(one,',
      },
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'if (deps.mayStart() !== null || !ours(guest) || isMigrating(guest)) {',
        replace: 'if (deps.mayStart() !== null || isMigrating(guest)) {',
      },
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'found.filter(({ guest }) => !ours(guest) && !isAwaited(guest) && !isNeeded(guest)),',
        replace: 'found.filter(({ guest }) => guest.epoch < 0),',
      },
    ],
  },
  {
    name: 'lock-released-before-the-step-ended',
    danger: 'Two jobs change the same instance at once.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/ops/engine/running-jobs.ts',
        find: 'runners.set(job.id, runner);',
        replace: 'runners.set(job.id, runner);\n    locks.release(job.id);',
      },
    ],
  },
  {
    name: 'undo-skipped',
    danger: 'What a failed job made stays: disks, guests, records that belong to nothing.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/ops/engine/undo.ts',
        find: 'if (steps.length === 0) return;',
        replace: 'if (steps.length >= 0) return;',
      },
    ],
  },
  {
    name: 'done-step-repeated',
    danger: 'A new leader does again what the log says is done, perhaps on an instance that has moved on.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/ops/engine/node-step.ts',
        find: "if (found && found.status !== 'open') return outcome<V>(ports.state, found, options);",
        replace:
          "if (found && found.status !== 'open' && found.status !== 'done') return outcome<V>(ports.state, found, options);",
      },
    ],
  },
  {
    name: 'request-not-deduplicated',
    danger: 'A client that asks again because it got no answer gets a second job.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/config/jobs/apply-job.ts',
        find: 'if (known !== undefined) return known.jobs;',
        replace: '',
      },
    ],
  },
  {
    name: 'lease-counted-from-the-reply',
    danger: 'A grant that was long under way lasts longer than the leader waits.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/node/cluster/lease/lease-loop.ts',
        find: '.then((grant) => take(grant, sent))',
        replace:
          '.then((grant) => {\n          const sent_at_ms = env.now_ms();\n          take({ ...grant, sent_at_ms }, { ...sent, sent_at_ms });\n        })',
      },
    ],
  },
  {
    name: 'renewals-too-rare',
    danger:
      'Guests are paused although nothing is wrong with their host, its leader or what is between them.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/node/cluster/lease/lease-loop.ts',
        find: 'cancel = env.after(interval_ms, () => {',
        replace: 'cancel = env.after(8 * interval_ms, () => {',
      },
    ],
  },
  {
    name: 'grant-without-a-round',
    danger: 'A leader that was deposed unawares goes on granting.',
    simulator: 'scenarios',
    scenario: 'deposed-unawares',
    edits: [
      {
        file: 'src/node/start/leader-duties.ts',
        find: 'readIndex: () => replica.readIndex(),',
        replace:
          'readIndex: () => Promise.resolve({ index: replica.status().applied, term: replica.status().term }),',
      },
    ],
  },
  {
    name: 'step-program-not-fenced',
    danger: 'The script of an agent that stands still writes on to a disk that is given to others.',
    simulator: 'scenarios',
    scenario: 'agent-frozen-while-installing',
    edits: [
      { file: 'src/node/local/steps/fence-program.ts', find: 'return world.adopt(pid);', replace: 'return;' },
    ],
  },
  {
    name: 'agent-reads-before-it-has-applied',
    danger: 'An agent answers from a replica that lacks what a client has been told of already.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/node/cluster/leader/leader-reads.ts',
        find: 'await replica.waitApplied(answer.index, timeout_ms);',
        replace: '',
      },
    ],
  },
  {
    name: 'agent-reads-without-a-round',
    danger: 'A leader that was deposed unawares says up to where it is enough to have read.',
    simulator: 'scenarios',
    scenario: 'deposed-unawares-is-read',
    edits: [
      {
        file: 'src/node/cluster/leader/methods.ts',
        find: 'return replica.readIndex();',
        replace: 'return Promise.resolve({ index: replica.status().applied });',
      },
    ],
  },
  {
    name: 'proposal-of-unknown-outcome-repeated',
    danger: 'A command is done twice: a client is told that it was refused, and it has happened.',
    simulator: 'cluster',
    edits: [
      {
        file: 'src/node/cluster/leader/leader-client.ts',
        find: 'if (perhaps_done.has(code) && !options.repeat) {',
        replace: "if (perhaps_done.has(code) && code === '') {",
      },
    ],
  },
  {
    name: 'grant-index-not-required',
    danger: 'A node starts what the log has given to another since, because it has not read that far.',
    simulator: 'scenarios',
    scenario: 'cut-off-host-returns-stale',
    edits: [
      {
        file: 'src/node/cluster/lease/node-lease.ts',
        find: 'if (applied < lease.index)',
        replace: 'if (applied < 0)',
      },
    ],
  },
];
