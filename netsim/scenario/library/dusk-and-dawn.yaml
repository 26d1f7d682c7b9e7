name: dusk-and-dawn
about: Some robots are shut down in the evening while others stay online; the rollout continues in the morning.
seed: 35
duration: 30m
fleet: [{name: rover, count: 12}]
base: {count: 1}
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 10%, waves: [25%, 50%, 100%]}}
faults:
  - {when: wave 1.1, for: 6m, pick: random 8, spread: 30s, switch_off: {}}
  - {at: 16m, for: 4m, pick: robots, spread: 1m, switch_off: {}}
expect: {active: "1.1", converge_within: 28m, max_out_of_service: 5}
