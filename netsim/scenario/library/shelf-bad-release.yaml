name: shelf-bad-release
about: Twenty drones are powered two at a time; a release that fails just after a canary has lost power reaches no other drone.
seed: 62
duration: 2h10m
fleet: [{name: drone, count: 20}]
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 64KiB, behaviour: crash-after 3m}
story:
  - {at: 6m, voters: {pick: operator}}
  - {at: 13m, ship: {version: "1.1", min_healthy: 4m, soak: 5m}}
faults:
  - {from: 5m, pick: drone, shifts: {size: 2, length: 10m, silent: true}}
expect: {active: "1.0", reverted: "1.1", reverted_ran_on: 1}
