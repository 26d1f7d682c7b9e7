name: new-access-point
about: All machines are shut down, and a new access point gives each a new address, so every remembered address is wrong.
seed: 62
duration: 20m
fleet: [{name: rover, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", size: 2MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 20%, soak: 30s, waves: [50%, 100%], silence_deadline: 10m}}
faults:
  - {when: canary 1.1 + 20s, for: 2m, pick: all, switch_off: {}}
  - {when: canary 1.1 + 80s, pick: all, new_address: {}}
expect: {active: "1.1", converge_within: 18m}
