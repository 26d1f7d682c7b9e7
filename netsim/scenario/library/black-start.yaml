name: black-start
about: Every machine loses power during a wave and restarts; the rollout continues.
seed: 34
duration: 20m
fleet: [{name: cart, count: 12}]
base: {count: 1}
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 10%, waves: [50%, 100%]}}
faults:
  - {when: wave 1.1 + 3s, pick: all, power_cut: {restart: 20s, torn: true}}
  - {at: 10m, pick: all, spread: 10s, restart: {down: 10s}}
expect: {active: "1.1", converge_within: 18m}
