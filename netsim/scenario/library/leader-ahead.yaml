name: leader-ahead
about: The leader's clock jumps past the plan's expiry; the other voters' clocks prevail, and the rollout continues.
seed: 19
duration: 12m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%], expires: 1h}}
faults:
  - {at: 1m, pick: leader, clock: {jump: 2h}}
expect: {active: "1.1", converge_within: 11m}
