name: partition
about: The network is partitioned while the canaries soak; the minority starts no update, and catches up afterwards.
seed: 2
duration: 15m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 10%, soak: 20s, waves: [50%, 100%], silence_deadline: 5m}}
faults:
  - {when: canary 1.1, for: 2m, partition: {shares: [60%, 40%]}}
expect: {active: "1.1", converge_within: 12m}
