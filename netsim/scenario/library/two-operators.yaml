name: two-operators
about: Two operators ship at the same time; one rollout starts, and the other operator is notified.
seed: 28
duration: 15m
fleet: [{name: cart, count: 8}]
operators: [{name: north}, {name: south}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
  - {version: "1.2", shared: 50%}
faults:
  - {when: joined, race: [ship 1.1, ship 1.2]}
expect: {converge_within: 14m}
