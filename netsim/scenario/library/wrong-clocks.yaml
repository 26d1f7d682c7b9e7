name: wrong-clocks
about: Clocks jump by months and run fast; updates rely on monotonic time and the swarm's time instead of the local wall clock.
seed: 15
duration: 12m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%], expires: 24h}}
faults:
  - {at: 10s, pick: random 2, clock: {jump: 300d}}
  - {at: 15s, pick: random 2, clock: {jump: -300d}}
  - {from: 20s, for: 5m, pick: random 3, clock: {drift_ppm: 20000}}
  - {at: 1m, pick: leader, clock: {jump: 2h}}
expect: {active: "1.1", converge_within: 11m}
