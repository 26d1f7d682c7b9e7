name: swizzle-clog
about: Machines have their traffic blocked one by one and unblocked in a different order, a pattern that exposes bugs in leader election.
seed: 6
duration: 12m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {every: 90s, jitter: 20s, times: 3, for: 20s, pick: random 5, swizzle: {gap: 2s}}
expect: {active: "1.1", converge_within: 11m}
