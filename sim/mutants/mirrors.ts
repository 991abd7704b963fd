/**
 * Mutants (deliberate bugs that a simulator must detect) in the handling of mirrored disks
 * (docs/internals/mirror.md).
 */
import type { Mutant } from './mutant.ts';

export const mirror_mutants: readonly Mutant[] = [
  {
    name: 'held-goes-on-unasked',
    danger:
      'A guest that could not be stopped is let go on when its host has a lease again, although it was started elsewhere.',
    simulator: 'scenarios',
    scenario: 'mirror-primary-cut-off',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'if (!ours(guest)) return end(one,',
        replace: 'if (!isMirrored(guest) && !ours(guest)) return end(one,',
      },
    ],
  },
  {
    name: 'mirror-door-left-open',
    danger:
      'A copy is promoted while its former primary, which stood still, can still write it and acknowledge.',
    simulator: 'scenarios',
    scenario: 'mirror-keeper-stands-still',
    edits: [
      {
        file: 'src/node/local/mirror/prepare.ts',
        find: '    ...to_fence.map(({ disk, mirror: { epoch } }) => mirror.close(disk.uuid, epoch)),\n',
        replace: '',
      },
    ],
  },
  {
    name: 'mirror-any-copy-will-do',
    danger: 'A guest is started from a copy that lacks what was acknowledged without it.',
    simulator: 'scenarios',
    scenario: 'mirror-fails-over-and-back',
    edits: [
      {
        file: 'src/config/disks/apply-mirror.ts',
        find: 'if (mirror.in_sync.includes(node.uuid)) continue;',
        replace: 'if (mirror.nodes.includes(node.uuid)) continue;',
      },
      {
        file: 'src/config/ha/protected.ts',
        find: '[] : [currentNodes(mirror)]));',
        replace: '[] : [mirror.nodes]));',
      },
    ],
  },
  {
    name: 'mirror-start-believes-both',
    danger: 'A guest is started on one of two copies that count, and acknowledges before the other has it.',
    simulator: 'scenarios',
    scenario: 'mirror-guest-dies',
    edits: [
      {
        file: 'src/node/local/mirror/prepare.ts',
        find: 'const alone = mirror.in_sync.length === 1 && mirror.in_sync[0] === world.node_uuid;\n  return alone && ',
        replace: 'return mirror.in_sync.length > 0 || ',
      },
      {
        file: 'src/node/local/mirror/prepare.ts',
        find: 'await mirror.release(disk.uuid, epoch);',
        replace: 'await mirror.relay(disk.uuid, epoch);',
      },
    ],
  },
  {
    name: 'mirror-in-sync-too-early',
    danger: 'A copy is said to count while it is still being brought up to date.',
    simulator: 'scenarios',
    scenario: 'mirror-agent-killed-alone',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: "view.job === 'in-sync' && view.same_pair",
        replace: "view.job !== 'none' && view.same_pair",
      },
    ],
  },
  {
    name: 'mirror-alone-keeps-its-epoch',
    danger: 'What was allowed under an epoch is allowed on, though another set of copies counts.',
    simulator: 'scenarios',
    scenario: 'mirror-agent-killed-alone',
    edits: [
      {
        file: 'src/config/disks/apply-mirror.ts',
        find: '{ ...known, epoch: known.epoch + 1, in_sync: [node] }',
        replace: '{ ...known, in_sync: [node] }',
      },
    ],
  },
  {
    name: 'mirror-release-at-once',
    danger: 'A guest goes on without its replica when that does not answer, before the log says so.',
    simulator: 'scenarios',
    scenario: 'mirror-agent-killed-alone',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: 'const may_release = !view.in_sync && withdrawn < epoch;',
        replace:
          'const may_release = (!view.in_sync || gate.waiting_ms >= mirror_patience_ms) && withdrawn <= epoch;',
      },
      {
        file: 'src/node/local/mirror/disk-actions.ts',
        find: 'return drivers.mirror.release(uuid, mirror.epoch);',
        replace: 'return drivers.mirror.release(uuid, mirror.epoch + 1);',
      },
    ],
  },
  {
    name: 'mirror-unproven-drain-believed',
    danger:
      'Both copies are taken for the same though a write of the guest that was sent is on one of them only.',
    simulator: 'scenarios',
    scenario: 'mirror-leader-killed-at-switch',
    edits: [
      {
        file: 'src/node/local/guests/migration.ts',
        find: '    proveDrained(world, instance, driver)',
        replace: '    Promise.resolve(false)',
      },
    ],
  },
  {
    name: 'mirror-goes-on-before-its-door-is-closed',
    danger: 'A guest that was sent writes a copy which its former host can still write.',
    simulator: 'scenarios',
    scenario: 'mirror-migrates',
    edits: [
      {
        file: 'src/node/local/mirror/migration-handover.ts',
        find: '      mirror.close(disk.uuid, epoch),\n',
        replace: '',
      },
    ],
  },
  {
    name: 'mirror-source-goes-on-after-the-switch-was-proposed',
    danger:
      'A guest that was sent writes on where it was, while the entry that gives its instance away may still come.',
    simulator: 'scenarios',
    scenario: 'mirror-leader-killed-at-switch',
    edits: [
      {
        file: 'src/node/local/guests/migration.ts',
        find: '    proveDrained(world, instance, driver)',
        replace: '    proveDrained(world, instance, driver).finally(() => driver.resume(instance.name))',
      },
    ],
  },
  {
    name: 'mirror-new-copy-counts-at-once',
    danger: 'A second copy that has just been made is taken for as good as the one that it replaces.',
    simulator: 'scenarios',
    scenario: 'mirror-evacuated',
    edits: [
      {
        file: 'src/config/disks/apply-mirror.ts',
        find: 'in_sync: [owner.node],',
        replace: 'in_sync: nodes,',
      },
    ],
  },
  {
    name: 'mirror-even-believed-twice',
    danger: 'What a clean stop proved of two copies is believed after the guest has written again.',
    simulator: 'scenarios',
    scenario: 'mirror-stopped-clean',
    edits: [
      {
        file: 'src/config/disks/apply-mirror.ts',
        find: 'const { even: _over, doubted: _decided, ...known } = disk.mirror;',
        replace: 'const known = disk.mirror;',
      },
      {
        file: 'src/node/local/mirror/prepare.ts',
        find: 'identical_in.get(disk.uuid) === epoch',
        replace: 'mirrored.mirror.even === true',
      },
    ],
  },
  {
    name: 'mirror-even-though-in-flight',
    danger:
      'A guest that was stopped with writes in flight is taken for one that left two copies that are the same.',
    simulator: 'scenarios',
    scenario: 'mirror-stopped-in-flight',
    edits: [
      {
        file: 'src/node/local/mirror/clean-stop.ts',
        find: "job?.state === 'in-sync' && job.since >= mirror.since",
        replace: 'job !== undefined && job.since >= mirror.since',
      },
    ],
  },
  {
    name: 'mirror-made-anew-under-its-copying',
    danger:
      'A second copy is removed and made anew while the guest is copied to it: what it had is taken for what the new one has.',
    simulator: 'scenarios',
    scenario: 'mirror-second-made-anew',
    edits: [
      {
        file: 'src/ops/opcodes/disk/instance-replace-disks.ts',
        find: '    if (in_place) await removeFormer(ctx, plan, aside);\n    await makeCopies(ctx, new_disks, to.uuid);\n',
        replace: '    if (from !== to.uuid) await makeCopies(ctx, new_disks, to.uuid);\n',
      },
      {
        file: 'src/ops/opcodes/disk/instance-replace-disks.ts',
        find: '    ctx.pointOfNoReturn();\n    await ctx.log(',
        replace:
          "    ctx.pointOfNoReturn();\n    for (const { template, spec } of from === to.uuid ? facts.disks : [])\n      await ctx.step('remove-'.concat(String(spec.index)), to.uuid, 'disk.remove', { template, disk: spec });\n    if (from === to.uuid) await makeCopies(ctx, new_disks, to.uuid);\n    await ctx.log(",
      },
    ],
  },
  {
    name: 'mirror-goes-on-without-its-second-copy',
    danger:
      'A guest that was sent is let go on by a host whose agent has just begun, before its disks are written to their second copies.',
    simulator: 'scenarios',
    scenario: 'mirror-target-agent-killed-migrating',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'jobs !== null && !writesAllCopies(state, instance, jobs)',
        replace: 'jobs !== null && !writesAllCopies(state, instance, jobs) && deps.boot < 0',
      },
    ],
  },
  {
    name: 'mirror-copied-the-wrong-way',
    danger: 'A copy that has failed is made the one that counts, and the sound one is overwritten with it.',
    simulator: 'scenarios',
    scenario: 'mirror-own-copy-fails-unrepaired',
    edits: [
      {
        file: 'src/config/copies/secondary.ts',
        find: 'if (sound === null) return null;',
        replace: 'if (sound === null || !sound.offline) return null;',
      },
    ],
  },
  {
    name: 'mirror-released-a-second-time',
    danger:
      'A guest goes on alone under an epoch whose release was withdrawn, in which the log may have taken the other copy back.',
    simulator: 'scenarios',
    scenario: 'mirror-cut-off-at-in-sync',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: "if (!view.needs_second) return 'alone';",
        replace: "if (!view.needs_second) return view.in_sync ? 'alone' : 'release';",
      },
      {
        file: 'src/node/local/mirror/disk-actions.ts',
        find: 'if (deps.mayStart() !== null) return;',
        replace: '',
      },
      {
        file: 'sim/cluster/host/mirror.ts',
        find: 'if (epoch <= promised(disk).withdrawn)',
        replace: 'if (epoch < promised(disk).withdrawn)',
      },
    ],
  },
  {
    name: 'mirror-in-sync-before-the-withdrawal',
    danger:
      'The log is told that both copies count while the gate still lets the guest write without the second.',
    simulator: 'scenarios',
    scenario: 'mirror-agent-killed-alone',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: "if (gate.mode !== 'relay') return 'relay';",
        replace: "if (gate.mode !== 'relay') return view.in_sync ? 'relay' : 'in-sync';",
      },
    ],
  },
  {
    name: 'mirror-counts-after-a-recovery',
    danger: 'A guest is started from a copy that the lost voters had let it go on without.',
    simulator: 'scenarios',
    scenario: 'mirror-recovered-from-a-stale-log',
    edits: [
      {
        file: 'src/config/cluster/apply-recover.ts',
        find: 'recoverMirrors(draft, node, time);',
        replace: '',
      },
    ],
  },
  {
    name: 'mirror-followed-under-a-guest',
    danger: 'A copy is brought up to date while a former guest on its host can still write it.',
    simulator: 'scenarios',
    scenario: 'mirror-sent-guest-lingers',
    edits: [
      {
        file: 'src/node/local/mirror/follow.ts',
        find: 'if (!(await guestHere(instance.uuid))) return',
        replace: 'if (instance) return',
      },
    ],
  },
];
