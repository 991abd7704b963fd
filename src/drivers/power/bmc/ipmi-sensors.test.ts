import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseChassisFaults, parseSensors } from './ipmi-sensors.ts';

const line = (name, status, reading, entity = ' 7.1') =>
  `${name.padEnd(16)} | 0Ah | ${status.padEnd(3)} | ${entity} | ${reading}\n`;

test('each sensor is judged by its threshold or by the worst of its states', () => {
  const cases = [
    ['CPU Temp', 'ucr', '91 degrees C', 'CRITICAL'],
    ['FAN1', 'lnc', '600 RPM', 'WARNING'],
    ['12V', 'ok', '12.10 Volts', 'OK'],
    ['FAN2', 'ns', 'No Reading', 'UNKNOWN'],
    ['Intrusion', 'ok', '', 'OK'],
    ['PS', 'ok', 'Presence detected, Power Supply AC lost', 'CRITICAL'],
    ['PS', 'ok', 'Presence detected, AC out-of-range, but present', 'WARNING'],
    ['PS', 'ok', '120 Watts, Presence detected', 'OK'],
    ['PS Redundancy', 'ok', 'Fully Redundant', 'OK'],
    ['PS Redundancy', 'ok', 'Redundancy Lost', 'CRITICAL'],
    ['DIMM', 'ok', 'Presence Detected, Correctable ECC', 'WARNING'],
    ['DIMM', 'ok', 'Uncorrectable ECC', 'CRITICAL'],
    ['Drive', 'ok', 'Drive Present, Parity Check In Progress', 'OK'],
    ['Drive', 'ok', 'Drive Present, In Failed Array', 'CRITICAL'],
    ['Fan', 'ok', 'Predictive Failure Deasserted', 'OK'],
    ['Fan', 'ok', 'Transition to Non-critical from OK', 'WARNING'],
    ['Fan', 'ok', 'Transition to Critical from less severe', 'CRITICAL'],
    ['Battery', 'ok', 'Failed', 'CRITICAL'],
    ['VCORE PG', 'ok', 'State Deasserted', 'OK'],
    ['VCORE PG', 'ok', 'State Asserted', 'WARNING'],
    ['POST', 'ok', 'Unknown Hang', 'WARNING'],
    ['NMI', 'ok', 'I/O Channel check NMI', 'WARNING'],
    ['Fan', 'ok', 'Transition to Off Line', 'UNKNOWN'],
    ['PS_ON', 'ok', 'State Asserted', 'UNKNOWN'],
  ];
  for (const [name, status, detail, state] of cases)
    assert.deepEqual(parseSensors(line(name, status, detail)), [{ name, state, detail }]);
});

test('disabled sensors and other records are left out, and sensors with one name are told apart', () => {
  const output = [
    line('FAN9', 'ns', 'Disabled'),
    line('Board FRU', 'ns', 'Logical FRU @00h'),
    line('BMC', 'ok', 'Dynamic MC @ 20h'),
    line('Status', 'ok', 'Presence detected', '10.1'),
    line('PS2', 'ok', '', '10.2'),
    line('Status', 'ok', 'Presence detected, Disabled', ' 3.2'),
  ];
  assert.deepEqual(
    parseSensors(output.join('')).map(({ name, state }) => `${name}=${state}`),
    ['Status (10.1)=OK', 'PS2=UNKNOWN', 'Status (3.2)=WARNING'],
  );
});

test('a fault of the chassis is critical', () => {
  assert.deepEqual(parseChassisFaults('Drive Fault          : true\n'), [
    { name: 'Drive Fault', state: 'CRITICAL', detail: '' },
  ]);
});
