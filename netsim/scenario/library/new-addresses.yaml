name: new-addresses
about: DHCP leases expire during a rollout; the leader, the canaries and the laptop get new addresses, one after the other.
seed: 61
duration: 15m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0"}
  - {version: "1.1", size: 2MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", canary: 20%, soak: 30s, waves: [50%, 100%], silence_deadline: 5m}}
faults:
  - {when: trial 1.1, pick: canaries, new_address: {}}
  - {when: canary 1.1 + 20s, pick: leader, new_address: {}}
  - {when: wave 1.1, pick: operator, new_address: {}}
  - {when: wave 1.1 + 5s, pick: random 5, spread: 1m, new_address: {}}
expect: {active: "1.1", converge_within: 14m}
