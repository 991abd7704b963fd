/** Judges what `ipmitool` prints of a chassis and its sensors. This file does no I/O. */
import type { HealthState, Sensor } from '../types.ts';

/** Parses `ipmitool chassis status`. */
export function parseChassisFaults(output: string): readonly Sensor[] {
  return [...output.matchAll(/^(.*(?:Fault|Overload))\s*: (true|false)$/gm)].map(([, name, is_set]) => ({
    name: name!,
    state: is_set === 'true' ? 'CRITICAL' : 'OK',
    detail: '',
  }));
}

const threshold_states: Readonly<Record<string, HealthState>> = {
  nc: 'WARNING',
  cr: 'CRITICAL',
  nr: 'CRITICAL',
};

const anyOf = (...patterns: readonly string[]): RegExp => new RegExp(patterns.join('|'), 'i');

/**
 * The meanings of the states of discrete sensors (IPMI 2.0, tables 42-2 and 42-3), in ipmitool's words. The
 * first match counts, and a state that matches nothing, such as "Presence detected", is healthy.
 */
const discrete_states: readonly (readonly [RegExp, HealthState])[] = [
  [anyOf('Deasserted$', '^Installation ', 'Unspecified'), 'OK'],
  [
    anyOf(
      'Predictive failure',
      'Non-critical',
      '^Correctable',
      'Bus Correctable',
      'Degraded',
      '^Non-Redundant: Sufficient',
      '^Config Error',
      'intrusion',
      'Throttled',
      'Limit Exceeded',
      'Performance Lags',
      'Rebuild In Progress',
      'In Critical Array',
      'out-of-range, but present',
      'Log full',
      'logging disabled',
      'incompatibility',
      'Invalid or unsupported',
      'Heartbeat Lost',
      'Communication lost',
      'Install Error',
      'controller (off-line|unavailable)',
      'Bus Timeout',
      '^Low$',
      'Unknown (Error|Hang)',
      'Channel check NMI',
    ),
    'WARNING',
  ],
  [
    anyOf(
      'fail',
      'fault',
      'Uncorrectable',
      'Critical',
      'Non-recoverable',
      'Unrecoverable',
      'Fatal',
      'AC lost',
      'Redundancy Lost',
      'Insufficient Resources',
      'Thermal Trip',
      '\\b[IPS]ERR\\b',
      '^Parity$',
      'Configuration Error',
      'Memory Device Disabled',
      'Rebuild Aborted',
      '(240VA|Interlock) power down',
    ),
    'CRITICAL',
  ],
  [anyOf('Off Line'), 'UNKNOWN'],
];

/** "State Asserted" has no meaning of its own, so only the sensor's name can say that it is a fault. */
const fault_name = /fail|fault|err\b|error|trip|hot\b|alert|\bPG\b/i;
const processor_entity = '3.';
/** Power supplies and fans. */
const vital_entity = /^(10|29|30)\./;
const by_severity = ['CRITICAL', 'WARNING', 'UNKNOWN', 'OK'] as const;

function judgeDiscrete(name: string, entity: string, reading: string): HealthState {
  if (reading === 'State Asserted') return fault_name.test(name) ? 'WARNING' : 'UNKNOWN';
  if (reading === 'Disabled' && entity.startsWith(processor_entity)) return 'WARNING';
  if (/^$|Absent$/.test(reading) && vital_entity.test(entity)) return 'UNKNOWN';
  return discrete_states.find(([pattern]) => pattern.test(reading))?.[1] ?? 'OK';
}

function judge(name: string, status: string, entity: string, reading: string): HealthState {
  if (status === 'ns') return 'UNKNOWN';
  // For a discrete sensor, "ok" means only that it could be read.
  const states = reading.split(/, (?!but )/).map((one) => judgeDiscrete(name, entity, one));
  return threshold_states[status] ?? by_severity.find((state) => states.includes(state))!;
}

const sensor_line = /^(.+?) *\| *[0-9A-F]{2}h \| [lu]?(ok|nc|cr|nr|ns) *\| *(\d+\.\d+) \| ?(.*)$/gm;

/**
 * Parses `ipmitool sdr elist`. It leaves out the sensors that the BMC has disabled, as it does for an empty
 * slot, and the records that are not sensors. Sensors that share a name get the number of their entity.
 */
export function parseSensors(output: string): readonly Sensor[] {
  const rows = [...output.matchAll(sensor_line)]
    .map(([, name, status, entity, reading]) => ({
      name: name!,
      status: status!,
      entity: entity!,
      reading: reading!.trim(),
    }))
    .filter(({ status, reading }) => status !== 'ns' || reading === 'No Reading')
    .filter(({ reading }) => !/^(Static|Dynamic) MC @/.test(reading));
  const by_name = Map.groupBy(rows, ({ name }) => name);
  return rows.map(({ name, status, entity, reading }) => ({
    name: by_name.get(name)!.length > 1 ? `${name} (${entity})` : name,
    state: judge(name, status, entity, reading),
    detail: reading,
  }));
}
