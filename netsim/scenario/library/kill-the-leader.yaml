name: kill-the-leader
about: The current leader crashes every minute; each new leader continues from the swarm state.
seed: 30
duration: 20m
fleet: [{name: cart, count: 8}]
base: {count: 1}
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {every: 1m, jitter: 10s, times: 8, pick: leader, crash: {restart: 15s}}
expect: {active: "1.1", converge_within: 18m}
