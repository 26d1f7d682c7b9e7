name: one-way
about: A metal wall lets packets through in only one direction, and the leader is behind it.
seed: 3
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 1MiB}
  - {version: "1.1", size: 1MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {when: started 1.1, for: 90s, partition: {groups: [leader], one_way: true}}
  - {at: 6m, for: 30s, pick: random 2, loss: {rate: 100%, direction: out}}
expect: {active: "1.1", converge_within: 12m}
