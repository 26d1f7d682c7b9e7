name: dead-canary-skipped
about: The only canary loses its power for good during its trial; the operator skips it, and the rollout completes with another canary.
seed: 85
duration: 12m
fleet: [{name: cart, count: 6}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB}
story:
  - {after: joined + 1m, ship: {version: "1.1", first: cart-3, waves: [100%], silence_deadline: 5m}}
  - {after: canary 1.1 + 90s, skip: cart-3}
faults:
  - {when: trial 1.1 + 2s, pick: cart-3, power_cut: {}}
expect: {active: "1.1"}
