name: rush
about: Navigation and maps roll out concurrently and a hotfix replaces the first rollout, while the leader crashes and the network is partitioned.
seed: 86
duration: 40m
fleet: [{name: cart, count: 10}]
base: {count: 1}
releases:
  - {version: "1.0", component: nav, size: 256KiB}
  - {version: "7", component: maps, size: 1MiB}
  - {version: "1.1", component: nav, size: 256KiB}
  - {version: "1.2", component: nav, size: 256KiB}
  - {version: "8", component: maps, size: 1MiB}
story:
  - {after: joined, ship: {version: nav/1.1, install_deadline: 5m, waves: [50%, 100%]}}
  - {after: started nav/1.1 + 5s, ship: {version: maps/8, install_deadline: 5m, waves: [50%, 100%]}}
  - {after: wave nav/1.1 + 3s, ship: {version: nav/1.2, install_deadline: 5m, waves: [50%, 100%], replace: true}}
faults:
  - {when: started maps/8 + 3s, pick: leader, crash: {restart: 30s}}
  - {when: started nav/1.2 + 2s, pick: leader, crash: {restart: 30s}}
  - {when: wave nav/1.1 + 20s, for: 90s, partition: {shares: [60%, 40%]}}
expect: {at_once: 2, active: [nav/1.2, maps/8], converge_within: 38m}
