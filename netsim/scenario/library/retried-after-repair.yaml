name: retried-after-repair
about: A local fault makes one robot roll back from the active release, and after the repair the operator retries it without a new version.
seed: 92
duration: 10m
fleet: [{name: cart, count: 5}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%]}}
  - {after: done 1.1 + 3m, retry: cart-2}
faults: [{when: done 1.1 + 30s, for: 90s, pick: cart-2, behave: {as: crash-after 1s, release: "1.1"}}]
expect: {active: "1.1", converge_within: 9m}
