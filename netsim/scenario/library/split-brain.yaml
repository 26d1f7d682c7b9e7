name: split-brain
about: The network is repeatedly split in two, each time differently, and both sides briefly have a leader.
seed: 38
duration: 20m
fleet: [{name: cart, count: 9}]
world: {voters: {count: 7}}
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {every: 70s, jitter: 15s, times: 6, for: 40s, partition: {shares: [50%, 50%]}}
  - {every: 90s, jitter: 15s, times: 4, for: 20s, partition: {groups: [leader]}}
expect: {active: "1.1", converge_within: 18m}
