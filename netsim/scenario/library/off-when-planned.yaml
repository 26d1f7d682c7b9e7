name: off-when-planned
about: Two robots are offline when a rollout is planned, and a third is revoked during it; the rollout completes with the two pending, and they update when they return.
seed: 71
duration: 25m
fleet: [{name: cart, count: 9}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined + 2m, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [50%, 100%], install_deadline: 1m}}
  - {after: wave 1.1, revoke: cart-1}
faults:
  - {at: 2m, for: 12m, pick: random 2 but voters cart-1, switch_off: {}}
expect: {active: "1.1", left_behind: 1}
