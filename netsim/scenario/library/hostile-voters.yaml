name: hostile-voters
about: One voter signs conflicting states, a compromised leader proposes decisions that no plan allows, and a non-member sends Raft messages; no unsigned release runs.
seed: 25
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {from: 30s, for: 3m, lie: {how: stranger-raft}}
  - {at: 1m, for: 1m, pick: random 1 of followers, lie: {how: lying-voter}}
  - {at: 3m, for: 1m, pick: leader, lie: {how: captured-leader}}
expect: {active: "1.1", converge_within: 14m}
