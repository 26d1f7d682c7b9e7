name: last-term
about: A compromised voter claims the highest possible Raft term and sends an endless snapshot; the other voters keep working, also after a night without power.
seed: 41
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {at: 1m, for: 2m, pick: leader, lie: {how: last-term}}
  - {at: 8m, pick: all, power_cut: {restart: 20s, torn: true}}
expect: {active: "1.1", converge_within: 18m}
