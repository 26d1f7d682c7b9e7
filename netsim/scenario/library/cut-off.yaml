name: cut-off
about: Robots lose all connectivity after their batch opens and before they activate; none activates without a voter's permission.
duration: 15m
fleet: [{name: cart, count: 9, device: {hash: 64KiB}}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [100%]}}
faults:
  - {when: staging 1.1 + 2s, for: 90s, partition: {groups: [cohort]}}
expect: {active: "1.1"}
