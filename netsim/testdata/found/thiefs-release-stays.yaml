name: thiefs-release-stays
about: >
  A thief ships 1.1 with a CI job's secrets while the laptop is closed. The robot is off while the owner removes the job's
  keys. The robot then kept the thief's release, because the laptop had never seen it (refusal-lasts).
duration: 15m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 1}]
operators: [{name: laptop}, {name: ci, ci: true}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}]
story:
  - {at: 30s, leave: laptop}
  - {at: 35s, by: ci, ship: {version: "1.1", soak: 2s, min_healthy: 2s}}
  - {at: 90s, return: laptop}
  - {at: 2m, remove_operator: ci, stolen: true}
  - {remove_key: ci, stolen: true}
faults: [{at: 80s, for: 100s, pick: cart, switch_off: {}}]
expect: {active: "1.0"}
