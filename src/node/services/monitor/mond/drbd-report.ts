/** The report of Ganeti's `drbd` collector, from the text of /proc/drbd. Pure. */
import { good, type Status, status_codes, worstOf } from './report.ts';

const failed_states = ['StandAlone', 'Disconnecting', 'TearDown'];
const reconnecting_states = [
  'Unconnected',
  'Timeout',
  'BrokenPipe',
  'NetworkFailure',
  'ProtocolError',
  'WFConnection',
  'WFReportParams',
];

/** Maps the abbreviations in /proc/drbd to the names in Ganeti's report. */
const indicators: Readonly<Record<string, string>> = {
  ns: 'networkSend',
  nr: 'networkReceive',
  dw: 'diskWrite',
  dr: 'diskRead',
  al: 'activityLog',
  bm: 'bitMap',
  lo: 'localCount',
  pe: 'pending',
  ua: 'unacknowledged',
  ap: 'applicationPending',
  ep: 'epochs',
  wo: 'writeOrder',
  oos: 'outOfSync',
};

/** Fields that the text lacks are undefined, and so are left out of the JSON. */
function versionInfo(text: string): object {
  const find = (pattern: RegExp): string | undefined => pattern.exec(text)?.[1];
  return {
    version: find(/^version: (\S+)/m),
    api: find(/\(api:([^/]+)\//),
    proto: find(/proto:([^)]+)\)/),
    srcversion: find(/^srcversion: (\S+)/m),
    gitHash: find(/^GIT-hash: (\S+)/m),
    buildBy: find(/ build by (.+)$/m),
  };
}

function perfIndicators(block: string): object {
  const pairs = [...block.matchAll(/\b([a-z]{2,3}):(\w+)/g)].flatMap(([, key = '', value = '']) =>
    Object.hasOwn(indicators, key) ? [[indicators[key], key === 'wo' ? value : Number(value)]] : [],
  );
  return Object.fromEntries(pairs);
}

function syncStatus(block: string): object | undefined {
  const [, percentage, progress, unit] = /sync'ed: *([\d.]+)% \((\d+\/\d+)\)([KM])/.exec(block) ?? [];
  const [, finish = '', speed, want] =
    /finish: ([\d:]+) speed: ([\d,]+) \([\d,]+\)(?: want: ([\d,]+))?/.exec(block) ?? [];
  if (percentage === undefined || speed === undefined) return undefined;
  const number = (text: string): number => Number(text.replaceAll(',', ''));
  return {
    percentage: Number(percentage),
    progress,
    progressUnit: unit === 'K' ? 'KiloByte' : 'MegaByte',
    timeToFinish: finish.padStart(8, '0'),
    speed: number(speed),
    speedUnit: 'KiloByte/Second',
    ...(want && { want: number(want) }),
  };
}

function statusOf(minor: number, connection: string): Status {
  if (failed_states.includes(connection))
    return { code: status_codes.failed, message: `${minor}: the device is disconnected (${connection})` };
  if (reconnecting_states.includes(connection))
    return { code: status_codes.repairing, message: `${minor}: the device is connecting (${connection})` };
  return good;
}

/** @param instanceOf the name of the instance that a minor belongs to */
export function drbdReport(text: string, instanceOf: (minor: number) => string | null): object {
  const devices = text.split(/^(?= *\d+: cs:)/m).flatMap((block) => {
    const [, number, connectionState] = /^ *(\d+): cs:(\w+)/.exec(block) ?? [];
    if (connectionState === undefined) return [];
    const minor = Number(number);
    const [, localRole, remoteRole, localState, remoteState, replicationProtocol, ioFlags] =
      / ro:(\w+)\/(\w+) ds:(\w+)\/(\w+) (.) (\S+)/.exec(block) ?? [];
    const details = localRole !== undefined && {
      localRole,
      remoteRole,
      localState,
      remoteState,
      replicationProtocol,
      ioFlags,
      perfIndicators: perfIndicators(block),
      syncStatus: syncStatus(block),
      instance: instanceOf(minor),
    };
    return [{ minor, connectionState, ...details }];
  });
  return {
    status: worstOf(devices.map(({ minor, connectionState }) => statusOf(minor, connectionState))),
    versionInfo: versionInfo(text),
    deviceInfos: devices,
  };
}
