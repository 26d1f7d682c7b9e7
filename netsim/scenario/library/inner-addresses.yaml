name: inner-addresses
about: Every machine has the same internal addresses and an unusable default route, and the shared network changes twice.
seed: 63
duration: 20m
world: {inner_addresses: true}
fleet: [{name: rover, count: 6}]
releases:
  - {version: "1.0"}
  - {version: "1.1", size: 2MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 20%, soak: 30s, waves: [50%, 100%], silence_deadline: 10m}}
faults:
  - {when: canary 1.1 + 20s, for: 2m, pick: all, switch_off: {}}
  - {when: canary 1.1 + 80s, pick: all, new_address: {}}
  - {when: canary 1.1 + 3m, pick: all, new_address: {}}
expect: {active: "1.1", converge_within: 18m}
