name: late-and-twice
about: Packets are delayed, duplicated and reordered; the swarm reaches the same decisions.
seed: 9
duration: 12m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {from: 10s, for: 5m, pick: all, delay: {add: 200ms, jitter: 100ms}}
  - {from: 10s, for: 5m, pick: all, duplicate: {rate: 10%}}
  - {from: 10s, for: 5m, pick: all, reorder: {rate: 20%, by: 300ms}}
  - {from: 1m, for: 2m, pick: random 3, garble: {rate: 1%}}
expect: {active: "1.1", converge_within: 11m}
