name: shelf
about: Twenty drones are powered two at a time for ten minutes, and the laptop is the voter; all get a release, new settings and a rollback.
seed: 61
duration: 4h
fleet: [{name: drone, count: 20}]
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 64KiB}
  - {component: fleet-config, version: "1", settings: [{name: MAV_SYS_ID, value: "{n}"}]}
story:
  - {at: 6m, voters: {pick: operator}}
  - {at: 7m, ship: {version: "1.1", soak: 1m}}
  - {after: done 1.1, ship: {version: fleet-config/1, soak: 1m}}
  - {at: 2h10m, rollback: {to: "1.0"}}
faults:
  - {from: 5m, pick: drone, shifts: {size: 2, length: 10m, silent: true}}
expect: {active: ["1.0", fleet-config/1], reverted: "1.1"}
