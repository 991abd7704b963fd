/** Presents the catalogue's problems as the findings of `cluster verify`, in Ganeti's form. Pure. */
import { inspectionIn } from '../../../ops/host-inspection.ts';
import type { NodeReport, Verdict, VerifyAsk } from '../../../ops/opcodes/verify/finding.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { NodeVerifyReport } from '../../../ops/verbs/host-verbs.ts';
import { redactSecrets } from '../../../text/redact.ts';
import { eachInSteps, type Steps } from '../../base/api/paced.ts';
import { type Facts, nodeOfSubject } from './facts.ts';
import { lineDefaults, problemSteps } from './find-problems.ts';
import { rootCauses } from './group-problems.ts';
import { factsOfLeader, type LeaderView } from './leader-facts.ts';
import type { Finding } from './problem.ts';

/** A check that has failed or timed out, so that the problems that it would find are unknown. */
export interface Unchecked {
  readonly code: string;
  /** It continues "could not check". */
  readonly what: string;
  readonly why: string;
}

export interface VerifyView extends LeaderView {
  readonly unchecked?: readonly Unchecked[];
}

/** Replaces what a node has last reported by what it has just answered. */
function refreshed(live: LiveNode, report: NodeVerifyReport): LiveNode {
  const { network_problems: _problems, broken_nics: _nics, copies: _copies, guests, ...unchanged } = live;
  const { lacks, copies, probes, accelerator, levels, version } = report;
  const earlier = new Map(guests.map(({ halt: _halt, full_disks: _full, ...guest }) => [guest.uuid, guest]));
  return {
    ...unchanged,
    guests: report.guests
      .filter(({ state }) => state !== 'killed')
      .map((guest) => ({ memory_mib: 0, vcpus: 0, ...earlier.get(guest.uuid), ...guest })),
    inspection: inspectionIn(report),
    version,
    wall_s: report.wall_time,
    age_ms: 0,
    ...(lacks?.guest_networks && { network_problems: lacks.guest_networks }),
    ...(lacks?.broken_nics && { broken_nics: lacks.broken_nics }),
    ...(copies && { copies }),
    ...(probes && { probes }),
    ...(accelerator && { accelerator }),
    ...(levels && { levels }),
  };
}

function factsOf(view: LeaderView, reports: readonly NodeReport[], stranded: VerifyAsk['stranded']): Facts {
  const live = new Map(view.live);
  for (const { uuid, report } of reports) {
    const last = live.get(uuid);
    if (last && report) live.set(uuid, refreshed(last, report));
  }
  return {
    ...factsOfLeader({ ...view, live }),
    stranded: stranded && { time: view.wall_s, nodes: stranded },
    unanswered: new Map(reports.flatMap(({ uuid, report, problem }) => (report ? [] : [[uuid, problem]]))),
  };
}

/** Returns the problem's remedy as a clause that can follow a semicolon. */
function remedyClause({ next, command }: Finding): string {
  const clause = next.replace(/^[A-Z](?=[a-z ])/, (letter) => letter.toLowerCase()).replace(/\.$/, '');
  return command === null || command === 'skein cluster verify' ? clause : `${clause}: ${command}`;
}

function verdictsOf(finding: Finding, cause: string): readonly Verdict[] {
  const { id, text, detail, verify = [] } = finding;
  const own = `${text} ${detail}`.trim().replace(/\.$/, '');
  return (verify.length > 0 ? verify : [{ what: own }]).map((line) => {
    const { type, code, object, reason, what, has_remedy } = { ...lineDefaults(finding), ...line };
    const whole = redactSecrets(has_remedy ? what : `${what}; ${remedyClause(finding)}`);
    return { line: [type, code, ...object, whole], reason, problem: id, cause };
  });
}

/** Returns the problems that the configuration shows by itself, as if every node were healthy and idle. */
function* ofConfiguration(facts: Facts): Steps<readonly Finding[]> {
  const connected = new Set(facts.state.list('nodes').map(({ uuid }) => uuid));
  const unobserved = { ...facts, connected, live: new Map(), unanswered: new Map(), stranded: null };
  // Ganeti checks disks and N+1 with the nodes of each group.
  const of_groups = ['EINSTANCEFAULTYDISK', 'EINSTANCEMISSINGDISK', 'ENODEN1'];
  return (yield* problemSteps(unobserved)).filter(
    (finding) => !of_groups.includes(finding.verify?.[0]?.code ?? lineDefaults(finding).code),
  );
}

function* inScope(facts: Facts, { scope, reports, stranded }: VerifyAsk): Steps<readonly Finding[]> {
  if (scope === 'configuration') return yield* ofConfiguration(facts);
  const all = (yield* problemSteps(facts)).filter(
    ({ kind }) => stranded !== null || kind !== 'redundancy-lost',
  );
  const asked = new Set(reports.map(({ uuid }) => uuid));
  if (scope === 'all' && asked.size === facts.state.count('nodes')) return all;
  const general = new Set((yield* ofConfiguration(facts)).map(({ id }) => id));
  return all.filter(({ id, subject }) => {
    const node = nodeOfSubject(facts, subject);
    return general.has(id) ? scope === 'all' : node === undefined || asked.has(node.uuid);
  });
}

function uncheckedVerdict({ cluster }: Facts, { code, what, why }: Unchecked): Verdict {
  const text = redactSecrets(`could not check ${what}: ${why}`);
  return { line: ['WARNING', code, 'cluster', cluster.cluster_name, text] };
}

export function* verifyCluster(view: VerifyView, ask: VerifyAsk): Steps<readonly Verdict[]> {
  const facts = factsOf(view, ask.reports, ask.stranded);
  const findings = yield* inScope(facts, ask);
  const rootOf = rootCauses(findings, false);
  const verdicts: Verdict[] = [];
  yield* eachInSteps(findings, (finding) => verdicts.push(...verdictsOf(finding, rootOf(finding))));
  return [...verdicts, ...(view.unchecked ?? []).map((check) => uncheckedVerdict(facts, check))];
}
