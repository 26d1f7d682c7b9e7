name: bad-releases
about: Four releases fail in different ways; each fails on the canary and reaches no other robot.
seed: 18
duration: 25m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 80%, behaviour: crash-at-start}
  - {version: "1.2", size: 512KiB, shared: 80%, behaviour: crash-after 12s}
  - {version: "1.3", size: 512KiB, shared: 80%, behaviour: slow-leak 14s}
  - {version: "1.4", size: 512KiB, shared: 80%, behaviour: wrong-platform}
story:
  - {after: joined, ship: {version: "1.1", soak: 20s}}
  - {after: rolled-back 1.1, ship: {version: "1.2", soak: 20s}}
  - {after: rolled-back 1.2, ship: {version: "1.3", soak: 20s}}
  - {after: rolled-back 1.3, ship: {version: "1.4", soak: 20s}}
expect:
  active: "1.0"
  reverted: ["1.1", "1.2", "1.3", "1.4"]
  max_out_of_service: 1
