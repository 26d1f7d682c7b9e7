name: dead-canary-skipped
about: The only canary loses its power during its trial, for longer than the silence deadline; the operator skips it, and the rollout continues with another canary.
seed: 85
duration: 14m
fleet: [{name: cart, count: 6}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB}
story:
  - {after: joined + 1m, ship: {version: "1.1", first: cart-3, waves: [100%], silence_deadline: 5m}}
  - {after: canary 1.1 + 90s, skip: cart-3}
faults:
  - {when: trial 1.1 + 2s, pick: cart-3, power_cut: {restart: 7m}}
expect: {active: "1.1"}
