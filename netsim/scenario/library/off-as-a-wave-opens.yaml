name: off-as-a-wave-opens
about: All machines are shut down just as a wave starts, and return two minutes later.
seed: 3
duration: 20m
fleet: [{name: rover, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", size: 2MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 20%, soak: 30s, waves: [50%, 100%], silence_deadline: 10m}}
faults:
  - {when: wave 1.1, for: 2m, pick: all, switch_off: {}}
expect: {active: "1.1", converge_within: 18m}
