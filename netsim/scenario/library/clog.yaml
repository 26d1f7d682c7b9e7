name: clog
about: The voters' packets are held back for a while, and then arrive all at once, far too late.
seed: 5
duration: 12m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {at: 1m, for: 20s, pick: majority of voters, clog: {}}
  - {every: 2m, jitter: 20s, for: 15s, pick: random 2, clog: {to: voters}}
expect: {active: "1.1", converge_within: 11m}
