name: old-voters-return
about: The operator replaces the voters during a rollout; the old voters return in a partition of their own, and follow the new voter after it heals.
seed: 63
duration: 40m
world: {voters: {prefer: old}}
fleet: [{name: old, count: 4}, {name: cart, count: 6}]
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 64KiB}
story:
  - {at: 4m, ship: {version: "1.1", first: cart-1, soak: 2m, waves: [50%, 100%], install_deadline: 2m}}
  - {at: 6m, voters: {pick: operator}}
faults:
  - {at: 5m, for: 2m, pick: old, switch_off: {silent: true}}
  - {at: 5m, for: 15m, partition: {groups: [old]}}
expect: {active: "1.1", converge_within: 35m}
