name: emergency-stop
about: An operator freezes updates during a wave while part of the swarm is unreachable, and later clears the freeze.
seed: 44
duration: 15m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [30%, 100%]}}
  - {after: wave 1.1 + 3s, halt: a cart drives in circles}
  - {after: halted + 2m, clear: it was a pebble}
faults:
  - {when: halted, for: 60s, partition: {shares: [70%, 30%]}}
expect: {active: "1.1", converge_within: 14m}
